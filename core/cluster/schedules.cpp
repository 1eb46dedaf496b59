#include "core/cluster/schedules.hpp"

#include <algorithm>
#include <numeric>

#include "core/base/sim_bug.hpp"
#include "core/cluster/perform.hpp"
#include "core/cluster/time_text.hpp"
#include "core/cluster/vdi_name.hpp"

namespace sd::cluster {

namespace {

Objection settings_objection(const SetSchedule& set) {
  const SchedulePolicy& policy = set.policy;
  if (set.every_s == 0 || set.every_s > max_duration_s)
    return {Status::invalid, "the interval must be from 1s to " + duration_text(max_duration_s)};
  if (set.offset_s >= set.every_s) return {Status::invalid, "the offset must be shorter than the interval"};
  const std::uint64_t kept = std::accumulate(policy.keep.begin(), policy.keep.end(), std::uint64_t{0});
  if (kept == 0) return {Status::invalid, "the retention keeps nothing; pass for example --keep-last 24"};
  if (kept > max_kept_runs)
    return {Status::invalid, "a schedule keeps at most " + std::to_string(max_kept_runs) + " runs"};
  if (policy.destination.size() > max_schedule_text) return {Status::invalid, "the destination is too long"};
  if (policy.verify_every_s != 0 && (policy.destination.empty() || policy.verify_every_s > max_duration_s))
    return {Status::invalid,
            "a verification period needs a destination, and is at most " + duration_text(max_duration_s)};
  if (!policy.credentials.empty() && (policy.destination.empty() || !valid_name(policy.credentials)))
    return {Status::invalid, "credentials are a file name without a directory, and need a destination"};
  return {};
}

Objection creation_objection(const State& state, const std::string& name, const SchedulePolicy& policy) {
  if (!valid_name(name)) return {Status::invalid, "invalid schedule name: " + name_problem(name)};
  if (name.size() > max_schedule_name || name.starts_with('.'))
    return {Status::invalid, "a schedule name has at most " + std::to_string(max_schedule_name) +
                                 " bytes and does not begin with a dot"};
  if (state.schedules.contains(name))
    return {Status::exists, "a schedule named " + in_quotes(name) + " already exists"};
  if (state.schedules.size() >= max_schedules) return {Status::no_space, "the table of schedules is full"};
  if (policy.vdi.empty() == policy.group.empty()) return {Status::invalid, "name either a VDI or a group"};
  if (policy.vdi.empty()) return state.groups.contains(policy.group) ? Objection{} : no_such_group(policy.group);
  return valid_name(policy.vdi) && state.find(policy.vdi) ? hidden_name_objection(policy.vdi) : no_such_vdi(policy.vdi);
}

}  // namespace

Objection schedule_objection(const State& state, const VdiName& name) {
  if (state.schedules.contains(name.text)) return {};
  return {Status::not_found, "no schedule is named " + in_quotes(name.text) + "; see `dog schedule list`"};
}

Objection objection(const State& state, const SetSchedule& set) {
  if (Objection no = level_objection(state)) return no;
  if (Objection no = level_objection(state, repairs_level); no && set.policy.verify_every_s != 0) return no;
  if (Objection no = settings_objection(set)) return no;
  if (!set.update) return creation_objection(state, set.name.text, set.policy);
  if (Objection no = schedule_objection(state, set.name)) return no;
  const SchedulePolicy& old = state.schedules.at(set.name.text).policy;
  if (old.vdi == set.policy.vdi && old.group == set.policy.group && old.destination == set.policy.destination)
    return {};
  return {Status::invalid, "a schedule's VDI, group and destination cannot change; create another schedule"};
}

Result perform(State& state, std::uint64_t index, const SetSchedule& set) {
  if (const Objection no = objection(state, set)) return {no.status};
  Schedule& schedule = state.schedules[set.name.text];
  if (!set.update) {
    schedule.name = set.name.text;
    schedule.id = index;
  }
  const bool same_times = schedule.times.every_s == set.every_s && schedule.times.offset_s == set.offset_s;
  if (!set.update || schedule.policy.paused || !same_times) schedule.times = {set.every_s, set.offset_s, state.clock};
  schedule.policy = set.policy;
  return {};
}

Objection objection(const State& state, const DeleteSchedule& command) {
  return schedule_objection(state, command.name);
}

Result perform(State& state, std::uint64_t, const DeleteSchedule& command) {
  return {state.schedules.erase(command.name.text) > 0 ? Status::ok : Status::not_found};
}

Objection objection(const State& state, const RunSchedule& command) {
  if (Objection no = schedule_objection(state, command.name)) return no;
  return run_objection(state, state.schedules.at(command.name.text));
}

Result perform(State& state, std::uint64_t index, const RunSchedule& command) {
  if (const Objection no = objection(state, command)) return {no.status};
  Schedule& schedule = state.schedules.at(command.name.text);
  start_run(state, index, schedule);
  // An extra run need not be the first of any period, and would then last only until the next run.
  if (state.level >= keeping_level) schedule.runs.back().tiers |= finest_kept_tier(schedule.policy.keep);
  return {};
}

Objection objection(const State& state, const FinishBackup& finish) {
  return schedule_objection(state, finish.schedule);
}

// A report that is late or repeated changes nothing.
Result perform(State& state, std::uint64_t index, const FinishBackup& finish) {
  using enum ScheduleRun::Stage;
  if (const Objection no = objection(state, finish)) return {no.status};
  Schedule& schedule = state.schedules.at(finish.schedule.text);
  const auto run = std::ranges::find(schedule.runs, finish.run, &ScheduleRun::id);
  if (run == schedule.runs.end() || run->stage != (finish.removal ? expired : pending)) return {};
  (finish.removal ? schedule.removal_error : schedule.error) = finish.error;
  if (finish.unreadable && !finish.removal && is_active(schedule) && schedule.times.due(state.clock) &&
      !SD_BUG(backup_waits_for_ever)) {
    for (std::size_t tier = 0; tier < schedule.latest.size(); ++tier)
      if ((run->tiers >> tier & 1) != 0) schedule.latest[tier] = {};  // the next run takes its place there
    run->tiers = 0;
    run->stage = expired;
  }
  if (!finish.error.empty() && !(finish.unreadable && finish.removal)) return {};
  for (const auto& [id, damage] : finish.verdicts)
    if (const auto other = std::ranges::find(schedule.runs, id, &ScheduleRun::id); other != schedule.runs.end())
      other->damage = damage;
  run->stage = finish.removal ? local : saved;
  prune_runs(state, index, schedule);
  return {};
}

}  // namespace sd::cluster
