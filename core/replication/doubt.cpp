#include "core/replication/doubt.hpp"

#include <algorithm>

#include "core/replication/member_set.hpp"

namespace sd::replication {
namespace doubts {

bool took_part(const Period& period, NodeId node) {
  return member_set::contains(period.acting, node) && !member_set::contains(period.assumed, node);
}

// A replica that has set its copy aside no longer shows what it took.
bool is_witness(const Period& period, const Answer& answer, Version winner) {
  return took_part(period, answer.from) && !answer.is_blind(period) && !answer.only_remains &&
         (!answer.incomplete || (answer.interrupted && answer.version <= winner));
}

bool has_lost_replica(const Question& q, const Period& period) {
  return !period.given_up.empty() || std::ranges::any_of(q.answers, [&](const Answer& answer) {
    return member_set::contains(period.acting, answer.from) &&
           (answer.only_remains || (answer.is_blind(period) && (period.forced || answer.declared_lost)));
  });
}

// The past periods with a lost replica, in which writes after this version may have been acknowledged.
std::vector<const Period*> exposed_periods(const Question& q, Version version) {
  std::vector<const Period*> exposed;
  for (std::size_t i = 0; i + 1 < q.periods.size(); ++i) {
    const Period& period = q.periods[i];
    const std::uint64_t end = q.periods[i + 1].log_index;
    if (period.log_index < q.declared_at && end > q.created_index && end > version.log_index() &&
        period.acting.size() >= q.redundancy.data && has_lost_replica(q, period))
      exposed.push_back(&period);
  }
  return exposed;
}

std::vector<const Period*> periods_in_doubt(const Question& q, Version winner) {
  std::vector<const Period*> periods = exposed_periods(q, winner);
  std::erase_if(periods, [&](const Period* period) {
    return std::ranges::any_of(q.answers, [&](const Answer& answer) { return is_witness(*period, answer, winner); });
  });
  return periods;
}

// A blind or excluded replica has shown all that it has. One that misses a drive may yet show more.
AwaitedReplicas awaited_in(const Question& q, const std::vector<const Period*>& periods) {
  AwaitedReplicas awaited;
  if (periods.empty()) return awaited;
  awaited.last_period = periods.back()->log_index;
  for (const NodeId node : periods.back()->acting) {
    const auto answer = std::ranges::find(q.answers, node, &Answer::from);
    if (answer != q.answers.end() && !answer->declared_lost &&
        (answer->is_blind(*periods.front()) || answer->incomplete))
      continue;
    if (took_part(*periods.back(), node)) awaited.last.push_back(tag_of(node));
    if (std::ranges::all_of(periods, [&](const Period* each) { return took_part(*each, node); }))
      awaited.always.push_back(tag_of(node));
  }
  for (std::vector<NodeTag>* tags : {&awaited.always, &awaited.last})
    tags->resize(std::min(tags->size(), AwaitedReplicas::max_nodes));
  return awaited;
}

// Its versions above the winner are all from after the period.
bool stayed_at(Version winner, const Answer& answer, std::uint64_t period_end) {
  if (answer.version <= winner) return true;
  // A pending first write hides what the strip held before.
  const auto at = std::ranges::find(answer.earlier, winner);
  if (at == answer.earlier.end() || winner == Version{}) return false;
  return (at + 1 == answer.earlier.end() ? answer.version : at[1]).log_index() >= period_end;
}

Version newest_of(const Question& q) {
  Version newest;
  for (const Answer& answer : q.answers)
    if (!answer.incomplete) newest = std::max(newest, answer.version);
  return newest;
}

}  // namespace doubts

bool is_in_doubt(const Question& q, Version winner) { return !doubts::periods_in_doubt(q, winner).empty(); }

// A flush reaches every replica, so a witness that has no write of that period above the winner proves that there
// was none.
bool may_drop_flushed(const Question& q, Version winner) {
  if (doubts::newest_of(q) <= winner) return false;
  return std::ranges::any_of(doubts::exposed_periods(q, winner), [&](const Period* period) {
    const std::uint64_t end = std::next(period)->log_index;  // the current period is never exposed
    return std::ranges::none_of(q.answers, [&](const Answer& answer) {
      return doubts::is_witness(*period, answer, winner) && doubts::stayed_at(winner, answer, end);
    });
  });
}

bool began_unwritten(const Question& q) {
  for (std::size_t i = 0; q.declared_at != 0 && i + 1 < q.periods.size(); ++i)
    if (q.periods[i + 1].log_index > q.created_index)
      return std::ranges::any_of(q.answers,
                                 [&](const Answer& answer) { return doubts::is_witness(q.periods[i], answer, {}); });
  return false;
}

AwaitedReplicas awaited_for_winner(const Question& q, Version winner) {
  return doubts::awaited_in(q, doubts::periods_in_doubt(q, winner));
}

AwaitedReplicas awaited_for_lost(const Question& q) {
  if (!q.redundancy.coded()) return awaited_for_winner(q, {});
  return doubts::awaited_in(q, doubts::exposed_periods(q, doubts::newest_of(q)));
}

AwaitedReplicas without_missing_drives(const cluster::State& state, const Question& q, AwaitedReplicas awaited) {
  for (const auto& [node, loss] : state.storage_losses)
    if (loss.drive_since && (std::ranges::count(q.answers, node, &Answer::from) == 0 || loss.missing.drives.size() > 1))
      std::erase(awaited.always, tag_of(node));
  return awaited;
}

}  // namespace sd::replication
