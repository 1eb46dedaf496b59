#include "core/node/probation.hpp"

#include <algorithm>
#include <cstring>

#include "core/base/random.hpp"
#include "core/base/sim_bug.hpp"
#include "core/health/slow_findings.hpp"
#include "core/node/drive_trial.hpp"

namespace sd {

namespace trial_rules {
// Well below what makes a replica slow (latency_watch.cpp), so that a borderline node does not alternate.
constexpr Time ratio = 4, link_floor = milliseconds(7), drive_floor = milliseconds(15);
constexpr unsigned passing_score = 5;  // a good round adds 1, and a bad one subtracts 2
constexpr Time round_timeout = DriveTrial::timeout + seconds(3);
constexpr Time leases_until_forgotten = 200;
}  // namespace trial_rules

std::vector<cluster::CommandBody> Probations::tick(Time now, NodeId self, std::vector<LogLine>& log) {
  std::vector<cluster::CommandBody> commands;
  std::erase_if(cases_, [&](const auto& each) { return !state_.member(each.first); });
  for (const auto& [id, member] : state_.members) {
    if (member.probation.strikes() == 0 && !cases_.contains(id)) continue;
    Case& seen = cases_[id];
    observe(now, member, seen, log);
    if (member.probation.strikes() == 0) {
      cases_.erase(id);
      continue;
    }
    if (!member.up || examiner_of(member) != self) continue;
    if (member.sidelined) run_trial(now, self, member, seen);
    if (now < seen.next_proposal) continue;
    if (auto command = decision(now, member, seen)) {
      commands.push_back(std::move(*command));
      seen.next_proposal = now + seconds(1);
    }
  }
  return commands;
}

void Probations::observe(Time now, const cluster::Member& member, Case& seen, std::vector<LogLine>& log) const {
  if (seen.up == member.up && seen.sidelined == member.sidelined && seen.strikes == member.probation.strikes()) return;
  if (member.sidelined)
    log.push_back({LogLine::Level::warning, client::describe_sidelined(state_, member)});
  else if (seen.sidelined && member.up)
    log.push_back({LogLine::Level::info, "node " + to_string(member.address) + " is back in the write path"});
  const Time out_since = member.takes_writes() ? never : std::min(seen.out_since, now);
  seen = {member.up, member.sidelined, member.probation.strikes(), now, out_since};
}

Time Probations::delay_end(const cluster::Member& member, const Case& seen) const {
  return seen.since + cluster::readmission_delay(member.probation, lease_, seen.needed);
}

NodeId Probations::examiner_of(const cluster::Member& member) const {
  const auto fits = [&](const cluster::Member& other) { return other.id != member.id && other.takes_writes(); };
  if (const cluster::Member* reporter = state_.member(member.probation.reporter); reporter && fits(*reporter))
    return reporter->id;
  for (const auto& [id, other] : state_.members)
    if (fits(other) && other.has_share()) return id;
  return 0;
}

std::optional<cluster::CommandBody> Probations::decision(Time now, const cluster::Member& member,
                                                         const Case& seen) const {
  const Epoch epoch = state_.epoch();
  if (!member.sidelined) {
    if (now - seen.since < trial_rules::leases_until_forgotten * lease_) return {};
    return cluster::EndProbation{member.id, epoch};
  }
  if (now >= delay_end(member, seen) && (seen.score >= trial_rules::passing_score || SD_BUG(readmit_without_trial)))
    return cluster::EndSideline{member.id, epoch};
  if (seen.diagnosis && member.probation.cause == cluster::Probation::Cause::slow) {
    cluster::Sideline diagnosis = *seen.diagnosis;
    diagnosis.epoch = epoch;
    return diagnosis;
  }
  if (!member.has_share() || now - seen.out_since < milliseconds(state_.grace_ms)) return {};
  cluster::Member without_share = member;
  without_share.placed = false;
  if (!cluster::may_stay_out(state_, without_share)) return {};
  return cluster::ReassignShare{member.id, epoch};
}

// --- The trial

void Probations::run_trial(Time now, NodeId self, const cluster::Member& member, Case& seen) {
  if (std::exchange(seen.judged_at, state_.applied) != state_.applied)
    seen.needed = !cluster::can_spare(state_, member);
  if (seen.round) {
    const Round& round = *seen.round;
    const bool complete = round.of_member && (round.of_control || round.control == 0 || seen.needed);
    if (complete || now - round.sent >= trial_rules::round_timeout) end_round(now, member, seen);
  } else if (seen.next_round == 0 || now >= std::max(seen.next_round, delay_end(member, seen))) {
    begin_round(now, self, member.id, seen);
  }
}

void Probations::begin_round(Time now, NodeId self, NodeId member, Case& seen) {
  std::vector<NodeId> controls;
  for (const auto& [id, other] : state_.members)
    if (id != self && other.takes_writes() && other.has_share()) controls.push_back(id);
  const auto unlike = [&](NodeId id) {
    return state_.member(id)->labels.node_class != state_.member(member)->labels.node_class;
  };
  if (!std::ranges::all_of(controls, unlike)) std::erase_if(controls, unlike);
  // The payload doubles with each good round, so that a narrow link fails before the trial crowds out its heartbeats.
  const std::size_t size = std::min(std::size_t{limits::block_size} << seen.score, peer::max_trial_bytes);
  Random random(now + ++rounds_);
  const Round round{random.next(), now, controls.empty() ? 0 : controls[random.below(controls.size())], size};
  // Random bytes, because a file system or a link may compress.
  Slice bytes = pool_.allocate(size);
  for (std::size_t at = 0; at < size; at += sizeof(std::uint64_t)) {
    const std::uint64_t word = random.next();
    std::memcpy(bytes.mutable_data() + at, &word, sizeof word);
  }
  for (const NodeId to : {member, round.control})
    if (to != 0) outbox_.messages.emplace_back(to, peer::TrialRequest{round.id, Payload(1, bytes)});
  seen.round = round;
}

void Probations::on_reply(Time now, NodeId from, const peer::TrialReply& reply) {
  for (auto& [id, seen] : cases_) {
    if (!seen.round || seen.round->id != reply.id || (from != id && from != seen.round->control)) continue;
    Round& round = *seen.round;
    if (total_size(reply.payload) != round.bytes) continue;
    const Time total = now - round.sent, drive = std::min(total, reply.drive_time);
    (from == id ? round.of_member : round.of_control) = Timing{total - drive, drive, reply.ok, reply.drive};
  }
}

void Probations::end_round(Time now, const cluster::Member& member, Case& seen) const {
  using namespace trial_rules;
  const Round round = std::exchange(seen.round, std::nullopt).value_or(Round{});
  const Timing control = round.of_control.value_or(Timing{});
  const Timing own = round.of_member.value_or(Timing{round_timeout, 0, true});
  const bool bad_drive = !own.ok || own.drive > std::max(drive_floor, ratio * control.drive);
  const bool bad_link = own.link > std::max(link_floor, ratio * control.link);
  const bool usable = round.of_member && own.link <= lease_ / 2 && own.drive < DriveTrial::timeout;
  if ((!bad_drive && !bad_link) || (seen.needed && usable)) {
    if (round.sent >= delay_end(member, seen) && seen.score < passing_score) ++seen.score;
    seen.next_round = now;
    return;
  }
  seen.score -= std::min(seen.score, 2u);
  // The rounds must leave a narrow link free for heartbeats.
  seen.next_round = now + std::max(lease_ / 3, 2 * (own.link + own.drive));
  using Cause = cluster::Probation::Cause;
  const bool drive = bad_drive && (!bad_link || own.drive > own.link);
  seen.diagnosis = cluster::Sideline{member.id, 0, member.probation.reporter,
                                     drive ? Cause::slow_drive : Cause::slow_link, drive ? own.path : std::string()};
}

}  // namespace sd
