#include "core/replication/verdict.hpp"

#include <algorithm>
#include <bit>
#include <functional>
#include <optional>
#include <span>

#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/replication/doubt.hpp"
#include "core/replication/member_set.hpp"

namespace sd::replication {

using member_set::contains;

namespace {

// True if this member still has everything that it held in that period. A restart may lose what was not flushed. And a
// copy that a pull left half-way holds nothing for sure: what it held was found to be superseded.
bool kept_since(const Period& period, const Answer& answer) {
  return !answer.incomplete && contains(period.acting, answer.from) && !contains(period.restarted, answer.from);
}

// The replica stores an incomplete copy, so even flushed writes may have gone to the others only.
bool may_be_excluded(const Answer& answer) { return answer.incomplete && (answer.blind_through == 0 || answer.ruined); }

// Accepting damage does not include a missing drive, because that can be taken back.
bool is_accepted(const Period& period, const Answer& answer) {
  return answer.declared_lost || (period.forced && (!answer.incomplete || answer.ruined));
}

// Its copy has every write of the period that was flushed.
bool has_flushed(const Period& period, const Answer& answer) {
  return !answer.incomplete && (!answer.is_blind(period) || period.forced);
}

bool over_before_the_disk(const Question& q, std::size_t period) {
  return period + 1 < q.periods.size() && q.periods[period + 1].log_index <= q.created_index;
}

bool over_before_the_disk(const Question& q, const Period& period) {
  return over_before_the_disk(q, static_cast<std::size_t>(&period - q.periods.data()));
}

// True if the answers are sure to include every acknowledged write of the period. `superseded`: the winner is of a
// later one. The peering that came before it had this period covered.
bool covered(const Period& period, const Question& q, Version winner, bool superseded) {
  const auto expected = static_cast<std::size_t>(
      std::ranges::count_if(period.acting, [&](NodeId m) { return !contains(period.given_up, m); }));
  if (expected == 0) return true;
  bool kept = false;
  std::size_t answered = 0, blind = 0, excluded = 0;
  for (const Answer& answer : q.answers) {
    if (!contains(period.acting, answer.from)) continue;
    const bool witness = answer.interrupted && answer.version <= winner;
    if (answer.is_blind(period) && !is_accepted(period, answer) && !SD_BUG(lost_disk_covers))
      ++blind;
    else if (!may_be_excluded(answer) || witness || SD_BUG(incomplete_covers))
      ++answered;
    else if (!contains(period.given_up, answer.from))
      ++excluded;
    kept = kept || kept_since(period, answer) || (witness && !contains(period.restarted, answer.from));
  }
  if (SD_BUG(forget_incarnation) && answered > 0) kept = true;
  if (answered == 0) return (superseded && !SD_BUG(losses_add_up)) || (blind == 0 && excluded >= expected);
  const bool all = answered + blind + excluded >= expected;
  SD_SOMETIMES(!kept && !all && !superseded && q.patience_over, peering_patience_over);
  return kept || all || superseded || q.patience_over;
}

// The current epoch is left out: nothing was written in it yet.
bool all_covered(const Question& q, Version winner) {
  for (std::size_t i = 0; i + 1 < q.periods.size(); ++i) {
    const bool nothing_written = over_before_the_disk(q, i) || q.periods[i].acting.size() < q.redundancy.data;
    if (!nothing_written && !covered(q.periods[i], q, winner, winner.log_index() >= q.periods[i + 1].log_index))
      return false;
  }
  return true;
}

Version settled_version(const Answer& answer) {
  return answer.earlier.empty() ? answer.version : answer.earlier.front();
}

// A strip may have a newer pending version that does not build on this one: the record of a peering that was cut off.
bool lacks(const Answer& answer, Version version) {
  return settled_version(answer) < version && !answer.can_be_at(version);
}

// True if this version was acknowledged to nobody: see the head of the header.
bool never_acknowledged(const Question& q, Version version) {
  const auto after =
      std::ranges::find_if(q.periods, [&](const Period& p) { return p.log_index > version.log_index(); });
  if (after == q.periods.begin() || after == q.periods.end() || SD_BUG(keep_unacknowledged)) return false;
  const Period& period = *(after - 1);
  bool lacking = false;
  for (const Answer& answer : q.answers) {
    if (!kept_since(period, answer)) continue;
    if (!lacks(answer, version)) return false;
    lacking = true;
  }
  return lacking;
}

// Too few are left for the object to be made of what they held.
bool too_many_given_up(const Period& period, const Question& q) {
  const auto is_lost = [&](const Answer& answer) {
    const bool is_gone = answer.declared_lost ? answer.is_blind(period) : period.forced && answer.ruined;
    return is_gone && contains(period.acting, answer.from);
  };
  if (over_before_the_disk(q, period)) return false;
  if (period.given_up.empty() && std::ranges::none_of(q.answers, is_lost)) return false;
  std::size_t left = period.acting.size() - period.given_up.size();
  for (const Answer& answer : q.answers)
    if (may_be_excluded(answer) && contains(period.acting, answer.from) && !contains(period.given_up, answer.from))
      --left;
  return left < q.redundancy.data;
}

bool is_whole(const Answer& answer) { return !answer.incomplete; }

// So many different strips can be had at this version; of copies, all are one.
std::size_t strips_at(const Question& q, Version version) {
  std::uint32_t strips = 0;
  for (const Answer& answer : q.answers)
    if (is_whole(answer) && answer.can_be_at(version)) strips |= 1u << answer.strip;
  return static_cast<std::size_t>(std::popcount(strips));
}

// All versions that somebody holds, or can go back to; newest first.
std::vector<Version> versions_of(const Question& q) {
  std::vector<Version> versions;
  for (const Answer& answer : q.answers) {
    if (!is_whole(answer)) continue;
    versions.push_back(answer.version);
    versions.insert(versions.end(), answer.earlier.begin(), answer.earlier.end());
  }
  std::ranges::sort(versions, std::ranges::greater());
  versions.erase(std::ranges::unique(versions).begin(), versions.end());
  return versions;
}

// A replica that would have had to acknowledge this version lacks it. A commit would make that strip useless until it
// is rebuilt, and could leave the object without redundancy although no strip has failed.
bool outdates_intact_strip(const Question& q, Version version) {
  const auto after =
      std::ranges::find_if(q.periods, [&](const Period& p) { return p.log_index > version.log_index(); });
  if (!q.redundancy.coded() || after == q.periods.begin() || q.met_full_journal || SD_BUG(commit_on_few_strips))
    return false;
  return std::ranges::any_of(q.answers, [&](const Answer& answer) {
    return kept_since(*(after - 1), answer) && answer.blind_through == 0 && answer.version < version &&
           strips_at(q, answer.version) > strips_at(q, version);
  });
}

// The newest version that the object can be made from. Nothing if there is none.
std::optional<Version> newest(const Question& q, bool with_unacknowledged) {
  const std::size_t needed = SD_BUG(forward_with_fewer) ? 1 : q.redundancy.data;
  for (const Version version : versions_of(q)) {
    if (!with_unacknowledged && (never_acknowledged(q, version) || outdates_intact_strip(q, version))) continue;
    if (version == Version{} || strips_at(q, version) >= needed) return version;
  }
  return {};
}

// Whether this version may go, of which too few strips are here: nobody was told of it, or it was never flushed and is
// lost as in a power failure.
bool may_drop(const Question& q, Version version) {
  const auto after =
      std::ranges::find_if(q.periods, [&](const Period& p) { return p.log_index > version.log_index(); });
  if (q.periods.empty()) return false;
  // Of before history began: every member of its first epoch had all that was acknowledged until then, for good.
  if (after == q.periods.begin())
    return std::ranges::any_of(q.answers, [&](const Answer& answer) {
      return contains(after->acting, answer.from) && has_flushed(*after, answer) && lacks(answer, version);
    });
  const Period& period = *(after - 1);
  bool all_answered = true, unflushed = false, blind = false;
  for (const NodeId member : period.acting) {
    const auto answer = std::ranges::find(q.answers, member, &Answer::from);
    if (answer == q.answers.end()) {
      all_answered = all_answered && contains(period.given_up, member);
      continue;
    }
    if (kept_since(period, *answer) && lacks(*answer, version)) return true;
    unflushed = unflushed || (has_flushed(period, *answer) && lacks(*answer, version));
    blind = blind || (answer->is_blind(period) && !period.forced && !answer->declared_lost);
  }
  return (all_answered && (unflushed || !blind)) || (unflushed && q.patience_over);
}

// Of an erasure-coded object: whether what is newer than the winner may go.
bool may_drop_newer(const Question& q, Version winner) {
  for (const Version version : versions_of(q))
    if (version > winner && !may_drop(q, version)) return false;
  return true;
}

// Nobody can go back behind what is settled, and it was settled when all had it for good.
bool behind_settled(const Question& q, Version winner) {
  return std::ranges::any_of(
      q.answers, [&](const Answer& answer) { return is_whole(answer) && settled_version(answer) > winner; });
}

// True if a member that will not be made equal has a copy from before the winner.
bool lacking_outside(const Question& q, Version winner) {
  return std::ranges::any_of(q.answers, [&](const Answer& answer) {
    return !answer.incomplete && answer.version < winner && !contains(q.acting, answer.from);
  });
}

// The periods in which this version or a later one can have been written.
std::span<const Period> periods_since(const Question& q, Version version) {
  std::span<const Period> periods = q.periods;
  while (periods.size() > 1 && periods[1].log_index <= version.log_index()) periods = periods.subspan(1);
  return periods;
}

// Whether everybody has answered who may hold anything of the object, from this version on.
bool all_heard(const Question& q, Version since = {}) {
  const auto heard = [&](NodeId m) { return std::ranges::find(q.answers, m, &Answer::from) != q.answers.end(); };
  return std::ranges::all_of(periods_since(q, since), [&](const Period& period) {
    return over_before_the_disk(q, period) || std::ranges::all_of(period.acting, heard);
  });
}

// Likewise, apart from the nodes that an operator has declared lost.
bool all_heard_or_given_up(const Question& q) {
  return std::ranges::all_of(q.periods, [&](const Period& period) {
    return over_before_the_disk(q, period) || std::ranges::all_of(period.acting, [&](NodeId member) {
             return std::ranges::find(q.answers, member, &Answer::from) != q.answers.end() ||
                    (contains(period.given_up, member) && !SD_BUG(pending_strip_awaits_lost_node));
           });
  });
}

// A first write is pending, and it is newer than every committed version. So a peering has dropped them all.
bool has_later_first_write(const Question& q) {
  if (SD_BUG(await_dropped_first_write)) return false;
  Version committed;
  for (const Answer& answer : q.answers)
    if (is_whole(answer)) committed = std::max(committed, settled_version(answer));
  return std::ranges::any_of(q.answers, [&](const Answer& answer) {
    return !answer.earlier.empty() && answer.earlier.front() == Version{} &&
           (answer.earlier.size() > 1 ? answer.earlier[1] : answer.version).generation > committed.generation;
  });
}

// All strips are from before the history. Its first epoch was clean, so a replica of that epoch has no strip only if no
// index named the object. The collectors remove such an object one strip at a time, and a first write that gets no
// further than its entry names it again. After a declared loss, a rebuilt index may name what really is lost.
bool may_be_partly_collected(const Question& q) {
  return q.declared_at == 0 && !q.periods.empty() && versions_of(q).front().log_index() < q.periods.front().log_index &&
         std::ranges::any_of(
             q.answers,
             [&](const Answer& answer) {
               return is_whole(answer) && answer.version == Version{} &&
                      contains(q.periods.front().acting, answer.from);
             });
}

// Versions above the winner can never be completed, although no member has lost anything durable since the winner. So a
// peering has dropped them, and none was acknowledged. Pulls and exclusions lose nothing, because they take only strips
// that can be spared. The exception is the repair of a damaged strip, which keeps its version.
bool newer_were_dropped(const Question& q, Version winner) {
  const std::span<const Period> periods = periods_since(q, winner);
  const bool is_in_history = !periods.empty() && periods.front().log_index <= winner.log_index();
  const auto is_intact = [&](const Answer& answer) {
    const bool is_blind = is_in_history ? answer.is_blind(periods.front()) : answer.blind_through != 0;
    const bool is_marker = answer.version.sequence == 0 && !answer.interrupted;
    return !is_blind && !answer.ruined && (is_whole(answer) || is_marker || answer.version <= winner);
  };
  const auto has_losses = [](const Period& period) { return period.forced || !period.given_up.empty(); };
  return (winner != Version{} || has_later_first_write(q) || may_be_partly_collected(q)) && all_heard(q, winner) &&
         std::ranges::all_of(q.answers, is_intact) && std::ranges::none_of(periods, has_losses) &&
         !SD_BUG(await_dropped_commit);
}

// Nobody has lost anything durable, and nobody has more than a marker. A copy gives way to a marker only beside a
// durable one, so a power loss has undone the only writes.
bool has_only_markers(const Question& q) {
  const auto is_marker = [](const Answer& answer) {
    return answer.incomplete && answer.version.sequence == 0 && answer.blind_through == 0 && !answer.interrupted &&
           !answer.ruined;
  };
  // Below the level of exclusions, an old release gives the same reply for a drive that it has lost.
  const auto is_excluded = [](const Answer& answer) { return answer.version.is_marker(); };
  return std::ranges::any_of(q.answers, is_excluded) && std::ranges::all_of(q.answers, is_marker) && all_heard(q);
}

// The node misses a drive, but was no replica of this object while it had that drive and the VDI existed.
bool has_lost_nothing(const Question& q, const Answer& answer) {
  return answer.version == Version{} && answer.blind_through != 0 &&
         std::ranges::none_of(q.periods, [&](const Period& period) {
           return answer.is_blind(period) && contains(period.acting, answer.from) && !over_before_the_disk(q, period);
         });
}

// No drive is awaited that could hold more. Strips may be outdated by lost writes that an operator has accepted. Or a
// node has missed the removal of the object, and an index that was rebuilt after a loss names it again.
bool awaits_no_more_strips(const Question& q) {
  const auto awaits_drive = [&](const Answer& answer) {
    return std::ranges::any_of(q.periods, [&](const Period& period) {
      return answer.is_blind(period) && contains(period.acting, answer.from) && !is_accepted(period, answer);
    });
  };
  return q.declared_at != 0 && q.redundancy.coded() && std::ranges::none_of(q.answers, awaits_drive) &&
         !SD_BUG(outdated_strip_is_awaited);
}

// The object cannot be made of what has answered. A few strips are as lost as none, but only if an operator has given
// up the others or none is awaited, and everybody else who may hold one has answered.
Verdict too_few_left(const Question& q) {
  // A declaration does not cover an object that has been written since: it has outlived that loss. A pending write
  // counts too, unless it is a first write, which may be the note of that loss.
  const auto is_written_since = [&](const Answer& answer) {
    return is_whole(answer) && settled_version(answer) != Version{} && answer.version.log_index() >= q.declared_at;
  };
  const bool has_outlived = q.declared_at != 0 && std::ranges::any_of(q.answers, is_written_since);
  bool given_up = awaits_no_more_strips(q);
  for (const Period& period : q.periods) {
    given_up = given_up || (!has_outlived && too_many_given_up(period, q));
    for (const NodeId member : period.acting)
      if (!contains(period.given_up, member) && std::ranges::find(q.answers, member, &Answer::from) == q.answers.end())
        return {};
  }
  Verdict verdict;
  if (given_up && (q.redundancy.coded() || std::ranges::all_of(q.answers, may_be_excluded)))
    verdict.outcome = Verdict::Outcome::given_up;
  return verdict;
}

Verdict judge_markers(Question q) {
  // After a forced recovery, the history may lack a replica.
  if (std::ranges::any_of(q.periods, &Period::forced)) {
    Verdict verdict = too_few_left(q);
    if (q.declared_at != 0) verdict.outcome = Verdict::Outcome::given_up;
    return verdict;
  }
  for (Answer& answer : q.answers) answer = {answer.from, {}};
  Verdict verdict = judge(q);
  verdict.final = false;  // the record of the decision replaces the markers
  return verdict;
}

// The node was declared lost as a whole, and has returned without a drive. That drive is given up too.
bool was_given_up_with_drive(const Question& q, const Answer& answer) {
  if (q.declared_at == 0 || may_be_excluded(answer) || !answer.incomplete) return false;
  const auto concerns = [&](const Period& period) {
    return answer.is_blind(period) && contains(period.acting, answer.from);
  };
  return std::ranges::any_of(q.periods, concerns) && std::ranges::all_of(q.periods, [&](const Period& period) {
           return !concerns(period) || contains(period.given_up, answer.from);
         });
}

// The question as it is once the log has explained the answers of nodes that miss a drive; nothing if it is the same.
std::optional<Question> with_drives_explained(const Question& q) {
  std::optional<Question> explained;
  for (std::size_t i = 0; i < q.answers.size(); ++i) {
    const bool is_given_up = was_given_up_with_drive(q, q.answers[i]);
    const bool misses_drive = q.answers[i].declared_lost || (q.answers[i].incomplete && !q.answers[i].ruined);
    if (!is_given_up && !(misses_drive && has_lost_nothing(q, q.answers[i]))) continue;
    if (!explained) explained = q;
    Answer& answer = explained->answers[i];
    answer.incomplete = answer.ruined = answer.declared_lost = is_given_up;
  }
  return explained;
}

void choose_source(const Question& q, Verdict& verdict) {
  NodeId any = 0;
  for (const Answer& answer : q.answers) {
    const bool equal = is_whole(answer) && answer.version == verdict.winner;
    const bool damaged = contains(q.damaged, answer.from);
    if (equal && any == 0) any = answer.from;
    if (equal && !damaged && !contains(q.bad_sources, answer.from) && (verdict.source == 0 || answer.from == q.self))
      verdict.source = answer.from;
    if (contains(q.acting, answer.from) && (!equal || damaged)) verdict.laggards.push_back(answer.from);
  }
  // What is damaged there is looked for block by block at all who answered.
  verdict.only_damaged = verdict.source == 0;
  if (verdict.only_damaged) verdict.source = any;
}

void choose_strips(const Question& q, Verdict& verdict) {
  verdict.strips = assign_strips(q, verdict.winner);
  for (const Answer& answer : q.answers)
    if (is_whole(answer) && answer.strip != 0 && answer.can_be_at(verdict.winner))
      verdict.holders.push_back(answer.from);
  for (std::size_t i = 0; i < q.acting.size(); ++i) {
    const auto answer = std::ranges::find(q.answers, q.acting[i], &Answer::from);
    if (answer == q.answers.end() || !contains(verdict.holders, q.acting[i]) || answer->strip != verdict.strips[i] ||
        contains(q.damaged, q.acting[i]))
      verdict.laggards.push_back(q.acting[i]);
  }
}

}  // namespace

bool Answer::can_be_at(Version wanted) const {
  return version == wanted || std::ranges::find(earlier, wanted) != earlier.end();
}

std::vector<std::uint8_t> assign_strips(const Question& q, Version winner) {
  std::vector<std::uint8_t> strips(q.acting.size());
  std::uint32_t taken = 1;  // there is no strip 0
  const auto give = [&](std::size_t i, std::uint8_t strip) {
    if (strips[i] != 0 || strip > q.redundancy.size() || (taken >> strip & 1) != 0) return;
    strips[i] = strip;
    taken |= 1u << strip;
  };
  // First who has what counts, then who has an older one.
  for (const bool current : {true, false})
    for (std::size_t i = 0; i < q.acting.size(); ++i) {
      const auto answer = std::ranges::find(q.answers, q.acting[i], &Answer::from);
      if (answer != q.answers.end() && (!current || (is_whole(*answer) && answer->can_be_at(winner))))
        give(i, answer->strip);
    }
  for (std::size_t i = 0; i < q.acting.size(); ++i) {
    const auto place = std::ranges::find(q.places, q.acting[i]);
    give(i, static_cast<std::uint8_t>(place - q.places.begin() + 1));
  }
  for (std::size_t i = 0; i < q.acting.size(); ++i)
    if (strips[i] == 0 && SD_BUG(one_strip_for_two))
      strips[i] = 1;
    else if (strips[i] == 0)
      give(i, static_cast<std::uint8_t>(std::countr_one(taken)));
  return strips;
}

std::vector<Period> periods_of(const cluster::State& state, const cluster::PoolPlacement& placement, Oid oid,
                               std::size_t copies) {
  std::vector<Period> periods;
  const auto history = placement.history(state, oid);
  periods.reserve(history.size());
  for (const auto& past : history) {
    Period& period = periods.emplace_back();
    period.log_index = past.record.log_index;
    period.forced = period.log_index < state.forced_at;
    period.acting = SD_BUG(down_counts_as_up) ? past.ring.locate(oid, copies) : past.acting(oid, copies);
    for (const NodeId member : period.acting) {
      const auto* m = state.member(member);
      if (!m || m->incarnation != past.incarnation(member)) period.restarted.push_back(member);
      if (past.incarnation(member) == cluster::RingMember::assumed) period.assumed.push_back(member);
      if (past.given_up(member)) period.given_up.push_back(member);
    }
  }
  return periods;
}

bool shows_unacknowledged(const Question& q, const Answer& answer, Version version) {
  const auto after =
      std::ranges::find_if(q.periods, [&](const Period& p) { return p.log_index > version.log_index(); });
  return after != q.periods.begin() && kept_since(*(after - 1), answer) && answer.version < version;
}

Verdict judge(const Question& q) {
  if (const std::optional<Question> explained = with_drives_explained(q)) return judge(*explained);
  if (has_only_markers(q) && !SD_BUG(await_bare_markers)) return judge_markers(q);
  Verdict verdict;
  const bool coded = q.redundancy.coded();
  const auto newest_of_all = newest(q, true);
  if (!newest_of_all) return too_few_left(q);
  // What some strips were made for good by a peering that did not get any further cannot be dropped any more.
  const auto acknowledged = newest(q, false);
  verdict.winner = acknowledged && !(coded && behind_settled(q, *acknowledged)) ? *acknowledged : *newest_of_all;
  verdict.dropped = verdict.winner < versions_of(q).front();
  if (coded && behind_settled(q, verdict.winner) && !newer_were_dropped(q, verdict.winner)) return too_few_left(q);
  const auto given_up = [&](const Period& period) { return too_many_given_up(period, q); };
  if ((!all_covered(q, verdict.winner) || (coded && !may_drop_newer(q, verdict.winner))) && !SD_BUG(skip_peering)) {
    // A version that may not be dropped is lost if too few strips have it and the others have been given up. A drive
    // that was given up no longer shows that once a first write has reached its node.
    const bool is_lost = awaits_no_more_strips(q) && all_heard_or_given_up(q) && all_covered(q, verdict.winner) &&
                         (std::ranges::any_of(q.periods, given_up) || has_later_first_write(q));
    verdict.outcome = is_lost ? Verdict::Outcome::given_up : Verdict::Outcome::waits_for_members;
    return verdict;
  }
  verdict.doubted = is_in_doubt(q, verdict.winner);
  const bool is_witnessed = q.declared_at != 0 && !verdict.doubted;
  if ((verdict.winner == Version{} && !is_witnessed && std::ranges::any_of(q.periods, given_up)) ||
      (coded && may_drop_flushed(q, verdict.winner))) {
    verdict.outcome = Verdict::Outcome::given_up;
    return verdict;
  }
  verdict.outcome = Verdict::Outcome::decided;
  if (coded)
    choose_strips(q, verdict);
  else
    choose_source(q, verdict);
  verdict.final = all_heard(q) && !verdict.dropped && (!lacking_outside(q, verdict.winner) || SD_BUG(adopt_unwritten));
  if (SD_BUG(skip_peering)) verdict.laggards.clear();
  // Nothing to copy: the first write makes void what is there, be it the empty one that writes the decision down.
  if (verdict.winner == Version{}) verdict.laggards.clear();
  // An incomplete copy would stay, and could never confirm that the object is empty.
  const auto must_be_replaced = [&](const Answer& answer) {
    return answer.ruined ||
           (may_be_excluded(answer) && contains(q.acting, answer.from) && !SD_BUG(marker_of_nothing_stays));
  };
  if (verdict.winner == Version{} && std::ranges::any_of(q.answers, must_be_replaced)) verdict.final = false;
  return verdict;
}

}  // namespace sd::replication
