// Taking and pruning the runs of schedules.
#include <algorithm>
#include <set>

#include "core/base/sim_bug.hpp"
#include "core/cluster/perform.hpp"
#include "core/cluster/scheduled_vdis.hpp"
#include "core/cluster/target.hpp"
#include "core/cluster/time_text.hpp"

namespace sd::cluster {

namespace {

using RunStage = ScheduleRun::Stage;

// Spreads the flushes of schedules that are due together.
constexpr std::size_t max_runs_per_tick = 32;

const Vdi* live_snapshot(const State& state, const DiskId& id) {
  const Vdi* entry = find_target(state, id);
  return entry && entry->is_snapshot() ? entry : nullptr;
}

bool has_all_snapshots(const State& state, const ScheduleRun& run) {
  return !run.snapshots.empty() && std::ranges::all_of(run.snapshots, [&](const DiskId& id) {
    const Vdi* snapshot = live_snapshot(state, id);
    return snapshot && !is_in_trash(snapshot->name);
  });
}

bool is_being_taken(const State& state, const ScheduleRun& run) {
  return std::ranges::any_of(run.snapshots, [&](const DiskId& id) {
    const Vdi* snapshot = live_snapshot(state, id);
    return snapshot && !snapshot->sealed;
  });
}

bool should_run(const State& state, const Schedule& schedule, const Clock& now) {
  return schedule.times.due(now) && is_active(schedule) && !run_objection(state, schedule);
}

std::string free_tag(const State& state, const Schedule& schedule, std::span<const Vdi* const> vdis) {
  const std::string stem = schedule.name + "-" + tag_time_text(state.clock.wall_s);
  for (std::uint64_t attempt = 1;; ++attempt) {
    std::string tag = attempt == 1 ? stem : stem + "-" + std::to_string(attempt);
    const auto has_it = [&](const Vdi* vdi) { return state.find(vdi->name + "@" + tag) != nullptr; };
    if (std::ranges::none_of(vdis, has_it) && std::ranges::count(schedule.runs, tag, &ScheduleRun::tag) == 0)
      return tag;
  }
}

// Snapshots that are protected or in the trash are left for a later attempt.
void delete_snapshots(State& state, std::uint64_t index, ScheduleRun& run) {
  bool all_gone = true;
  for (const DiskId& id : run.snapshots) {
    const Vdi* snapshot = live_snapshot(state, id);
    if (!snapshot) continue;
    if (const Vdi* older = state.find(snapshot->parent); SD_BUG(schedule_deletes_foreign) && older)
      perform(state, index, DeleteVdi{older->disk()});
    if (perform(state, index, DeleteVdi{id}).status != Status::ok) all_gone = false;
  }
  if (all_gone) run.snapshots.clear();
}

std::vector<bool> apply_retention(const State& state, const Schedule& schedule) {
  std::vector<TieredRun> runs;
  runs.reserve(schedule.runs.size());
  for (const ScheduleRun& run : schedule.runs) runs.push_back({run.at, run.tiers});
  const auto decide = [&] { return runs_to_keep(runs, schedule.policy.keep, schedule.times.every_s, state.clock); };
  // Most Ticks prune nothing, and need not look up any snapshot.
  if (std::vector<bool> kept = decide(); std::ranges::count(kept, false) == 0) return kept;
  for (std::size_t i = 0; i < runs.size(); ++i)
    runs[i].whole = is_restorable(state, schedule.runs[i]) ||
                    (SD_BUG(backup_counts_unsaved) && schedule.runs[i].stage == RunStage::pending);
  std::vector<bool> kept = decide();
  // A run from before a disaster may have the last copy of what was lost.
  const auto has_lost = [&](const Vdi* vdi) {
    const auto is_declared = [&](const Vdi* entry) { return loss_of(state, entry->vid)->ranges.has_declared(); };
    return doubt_of(state, *vdi) != Doubt::none || std::ranges::any_of(entries_with_loss(state, *vdi), is_declared);
  };
  if (state.declared_at != 0 && std::ranges::any_of(scheduled_vdis(state, schedule.policy), has_lost))
    for (std::size_t i = 0; i < runs.size(); ++i)
      kept[i] = kept[i] || (runs[i].whole && schedule.runs[i].id < state.declared_at);
  return kept;
}

}  // namespace

std::vector<const Vdi*> scheduled_vdis(const State& state, const SchedulePolicy& policy) {
  const auto group = state.groups.find(policy.group);
  if (group != state.groups.end()) return members_of(state, group->second);
  return members_of(state, Group{{}, {{policy.vdi}}});
}

bool is_active(const Schedule& schedule) { return !schedule.policy.paused && !is_in_trash(schedule.policy.vdi); }

bool is_running(const State& state, const ScheduleRun& run) {
  return run.stage == RunStage::pending || is_being_taken(state, run);
}

bool is_ready(const State& state, const ScheduleRun& run) {
  return has_all_snapshots(state, run) && !is_being_taken(state, run);
}

bool is_restorable(const State& state, const ScheduleRun& run) {
  if (run.stage == RunStage::saved) return run.damage.text.empty();
  return (run.stage == RunStage::local && run.tiers != 0 && is_ready(state, run));
}

bool has_backup_jobs(const State& state) {
  const auto is_job = [](const ScheduleRun& run) {
    return run.stage == RunStage::pending || run.stage == RunStage::expired;
  };
  return std::ranges::any_of(state.schedules, [&](const auto& each) {
    return !each.second.policy.destination.empty() && std::ranges::any_of(each.second.runs, is_job);
  });
}

Objection run_objection(const State& state, const Schedule& schedule) {
  const std::vector<const Vdi*> vdis = scheduled_vdis(state, schedule.policy);
  if (vdis.empty()) return {Status::not_found, "its VDIs were deleted"};
  if (!schedule.runs.empty() && is_running(state, schedule.runs.back()))
    return {Status::busy, "run " + in_quotes(schedule.runs.back().tag) + " has not finished"};
  if (schedule.runs.size() >= max_schedule_runs) return {Status::no_space, "too many of its runs could not be deleted"};
  for (const Vdi* vdi : vdis)
    if (Objection no = freeze_objection(*vdi)) return no;
  return table_objection(state, {.entries = vdis.size()});
}

void start_run(State& state, std::uint64_t index, Schedule& schedule) {
  const std::vector<const Vdi*> vdis = scheduled_vdis(state, schedule.policy);
  const std::string tag = free_tag(state, schedule, vdis);
  schedule.runs.push_back({index, state.clock, enter_tiers(schedule.latest, state.clock, schedule.times.every_s),
                           schedule.policy.destination.empty() ? RunStage::local : RunStage::pending, tag,
                           cut_together(state, index, vdis, tag)});
  schedule.missed = is_active(schedule) ? schedule.times.missed(state.clock.wall_s) : 0;
  schedule.missed_in_all += schedule.missed;
  schedule.times.last = state.clock;
  schedule.error.clear();
}

// Its snapshots may have outlived their retention. The operator gets time to use them.
void resume_schedules(State& state, const std::string& vdi) {
  std::set<std::uint64_t> cuts;
  for (const Vid vid : snapshots_of(state, vdi)) cuts.insert(state.find(vid)->frozen);
  const auto is_restored = [&](const DiskId& id) {
    const Vdi* snapshot = live_snapshot(state, id);
    return snapshot && snapshot->name == vdi;
  };
  for (auto& [name, schedule] : state.schedules) {
    if (schedule.policy.vdi == vdi) schedule.times.last = state.clock;  // it was suspended, and missed nothing
    for (ScheduleRun& run : schedule.runs)
      if (run.stage == RunStage::local && cuts.contains(run.id) && std::ranges::any_of(run.snapshots, is_restored))
        run.held_until_ms =
            state.clock.uptime_ms + 1000 * shortest_keep_s(schedule.policy.keep, schedule.times.every_s);
  }
}

void prune_runs(State& state, std::uint64_t index, Schedule& schedule) {
  const std::vector<bool> kept = apply_retention(state, schedule);
  bool newer_backup = false;
  for (std::size_t i = schedule.runs.size(); i-- > 0;) {
    ScheduleRun& run = schedule.runs[i];
    if (state.clock.uptime_ms < run.held_until_ms) continue;
    // The archive may have a pending backup whose report was lost.
    if (run.stage == RunStage::pending ? !has_all_snapshots(state, run) : !kept[i] && is_active(schedule)) {
      run.tiers = 0;
      if (run.stage != RunStage::local) run.stage = RunStage::expired;
    }
    // The snapshots of the newest backup tell the next one what has changed.
    if (run.tiers == 0 || newer_backup) delete_snapshots(state, index, run);
    newer_backup = newer_backup || run.stage == RunStage::saved;
  }
  std::erase_if(schedule.runs,
                [](const ScheduleRun& run) { return run.stage == RunStage::local && run.snapshots.empty(); });
}

bool schedules_due(const State& state, const Clock& now) {
  return !state.shut_down &&
         std::ranges::any_of(state.schedules, [&](const auto& each) { return should_run(state, each.second, now); });
}

void run_schedules(State& state, std::uint64_t index) {
  std::vector<Schedule*> due;
  for (auto& [name, schedule] : state.schedules) {
    prune_runs(state, index, schedule);
    if (schedule.times.due(state.clock)) due.push_back(&schedule);
  }
  std::ranges::sort(due, {}, [](const Schedule* each) { return std::pair(each->times.last.uptime_ms, each->id); });
  std::size_t started = 0;
  for (Schedule* schedule : due) {
    if (!should_run(state, *schedule, state.clock)) continue;
    // A VDI is frozen once per command, so a second schedule waits for the next Tick.
    if (std::ranges::count(scheduled_vdis(state, schedule->policy), index, &Vdi::created_index) > 0) continue;
    start_run(state, index, *schedule);
    if (++started == max_runs_per_tick) return;
  }
}

}  // namespace sd::cluster
