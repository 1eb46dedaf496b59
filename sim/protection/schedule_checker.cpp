#include "sim/protection/schedule_checker.hpp"

#include <algorithm>
#include <ranges>

#include "core/cluster/target.hpp"
#include "core/health/schedule_status.hpp"

namespace sd::sim::protection {

namespace {

// A command other than Tick sees a clock that is up to this old.
constexpr Time clock_resolution = seconds(1);

std::size_t scheduled_count(const cluster::State& state, const std::string& schedule) {
  const cluster::SchedulePolicy& policy = state.schedules.at(schedule).policy;
  const auto is_live = [](const cluster::VdiName& name) { return !cluster::is_in_trash(name.text); };
  if (policy.group.empty()) return is_live({policy.vdi}) ? 1 : 0;
  return static_cast<std::size_t>(std::ranges::count_if(state.groups.at(policy.group).members, is_live));
}

bool all_usable(const Identities& entries, const std::set<std::uint64_t>& snapshots, bool sealed) {
  return std::ranges::all_of(snapshots, [&](std::uint64_t identity) {
    const auto at = entries.find(identity);
    return at != entries.end() && (at->second->sealed || !sealed) && !cluster::is_in_trash(at->second->name);
  });
}

bool was_asked_to_delete(const Transition& change, const cluster::Vdi& snapshot) {
  const auto* plain = change.did<cluster::DeleteVdi>();
  return plain && cluster::find_target(change.before, plain->disk) == &snapshot;
}

}  // namespace

std::uint64_t ScheduleChecker::Record::period_of(std::uint64_t wall_s) const {
  constexpr std::uint64_t first_monday_s = std::uint64_t{4} * cluster::day_s;
  return (wall_s - first_monday_s - settings.offset_s) / settings.every_s;
}

ScheduleChecker::ScheduleChecker(Context& context, Cluster& site) : context_(context), site_(site) {
  site.log.observers.emplace_back([this](const Transition& change) { on_transition(change); });
}

void ScheduleChecker::on_transition(const Transition& change) {
  const auto restart = [&](Record& record) {
    record.period = record.period_of(change.wall_s);
    record.last_at = change.appended - clock_resolution;
  };
  if (const auto* set = change.did<cluster::SetSchedule>()) {
    Record& record = records_[set->name.text];
    if (std::exchange(record.settings, *set).policy.paused || !set->update) restart(record);
  }
  if (const auto* finish = change.did<cluster::FinishBackup>(); finish && !finish->removal) on_report(change, *finish);
  std::erase_if(records_, [&](const auto& each) { return !change.after.schedules.contains(each.first); });
  for (auto& [name, record] : records_) {
    const auto* restore = change.did<cluster::RestoreFromTrash>();
    if (restore && restore->name.text == change.after.schedules.at(name).policy.vdi) restart(record);
    if (change.command.is<cluster::Tick, cluster::FinishBackup>())
      apply_retention(identities_of(change.before), record);
    if (change.command.is<cluster::Tick, cluster::RunSchedule>()) check_run(change, name, record);
  }
  for (const cluster::Vdi* vdi : change.gone)
    if (vdi->is_snapshot()) check_deletion(change, *vdi);
}

void ScheduleChecker::on_report(const Transition& change, const cluster::FinishBackup& finish) {
  const auto& known = change.before.schedules.at(finish.schedule.text).runs;
  const auto at = std::ranges::find(known, finish.run, &cluster::ScheduleRun::id);
  if (at == known.end() || at->stage != cluster::ScheduleRun::Stage::pending) return;
  Record& record = records_.at(finish.schedule.text);
  Run& run = *std::ranges::find(record.runs, finish.run, &Run::index);
  run.saved = finish.error.empty();
  if (run.saved) run.may_go = false;  // its VDI may have been in the trash for a while
  const bool next_is_due = record.period_of(change.wall_s) != record.period ||
                           context_.now >= record.last_at + seconds(record.settings.every_s);
  if (finish.unreadable && next_is_due && !record.settings.policy.paused) run.may_go = true;
  // If the hour's backup is abandoned, the next one must be kept in its place.
  const auto is_abandoned = [&](const cluster::ScheduleRun& each) {
    return each.id == finish.run && each.stage == cluster::ScheduleRun::Stage::expired;
  };
  if (finish.unreadable && run.hourly &&
      std::ranges::any_of(change.after.schedules.at(finish.schedule.text).runs, is_abandoned))
    record.hour = 0;
  for (const auto& [index, damage] : finish.verdicts)
    std::ranges::find(record.runs, index, &Run::index)->damaged = !damage.text.empty();
}

void ScheduleChecker::check_run(const Transition& change, const std::string& name, Record& record) {
  const bool by_clock = change.command.is<cluster::Tick>(), paused = record.settings.policy.paused;
  const std::uint64_t period = record.period_of(change.wall_s), hour = change.wall_s / cluster::hour_s;
  const std::size_t vdis = scheduled_count(change.after, name);
  Run run{change.after.applied, change.appended - (by_clock ? milliseconds(1) : clock_resolution), {}};
  for (const cluster::Vdi* vdi : change.made)
    if (vdi->tag.starts_with(name + "-")) run.snapshots.insert(vdi->known_as);

  if (run.snapshots.empty()) {
    const bool excused = paused || vdis == 0 || !change.made.empty() || !change.before.unsealed().empty() ||
                         !change.before.converting().empty() ||
                         (record.is_backup() && !record.runs.empty() && !record.runs.back().saved);
    if (by_clock && period > record.period && !excused) site_.fail("schedule " + name + " does not run when it is due");
    return;
  }
  if (run.snapshots.size() != vdis) site_.fail("a run of schedule " + name + " does not cover all its VDIs");
  if (by_clock && paused) site_.fail("schedule " + name + " runs although it is paused");
  if (by_clock && period <= record.period && run.at < record.last_at + seconds(record.settings.every_s))
    site_.fail("schedule " + name + " runs again after " + ms_text(run.at - record.last_at) + ", in no later period");

  const std::uint64_t missed = period > record.period && !paused ? period - record.period - 1 : 0;
  const std::uint64_t reported = client::describe_schedule(change.after, change.after.schedules.at(name)).missed;
  if (reported != missed || (missed > 0 && !site_.has_finding("SCHEDULE_MISSED")))
    site_.fail("schedule " + name + " has missed " + std::to_string(missed) + " runs, and reports " +
               std::to_string(reported) + " or no finding");
  if (missed > 0) context_.count(Count::missed_runs_reported);
  context_.count(Count::scheduled_runs);

  run.hourly = std::exchange(record.hour, hour) != hour && record.settings.policy.keep[1] > 0;
  run.after_faults = context_.healed;
  record.period = period;
  record.last_at = run.at;
  record.runs.push_back(std::move(run));
}

void ScheduleChecker::apply_retention(const Identities& entries, Record& record) const {
  const std::uint64_t keep = record.settings.policy.keep[0];
  std::uint64_t newer = 0;
  for (Run& run : std::views::reverse(record.runs)) {
    if (newer >= keep && !run.hourly && context_.now >= run.at + seconds(keep * record.settings.every_s))
      run.may_go = true;
    if (record.is_backup() && !run.saved && !all_usable(entries, run.snapshots, false)) run.may_go = true;
    if (record.is_backup() ? run.saved && !run.removed && !run.damaged : all_usable(entries, run.snapshots, true))
      ++newer;
  }
}

void ScheduleChecker::check_deletion(const Transition& change, const cluster::Vdi& snapshot) {
  const bool left_trash = cluster::is_in_trash(snapshot.name) && !change.after.find(snapshot.name);
  if (left_trash || snapshot.tag.starts_with(cluster::mirror_prefix) || was_asked_to_delete(change, snapshot)) return;
  for (const auto& [name, record] : records_) {
    const auto run =
        std::ranges::find_if(record.runs, [&](const Run& each) { return each.snapshots.contains(snapshot.known_as); });
    if (run == record.runs.end()) continue;
    if (!run->may_go && std::ranges::none_of(run + 1, record.runs.end(), &Run::saved))
      site_.fail(snapshot.full_name() + " is pruned too early, after " + ms_text(context_.now - run->at));
    return context_.count(Count::snapshots_pruned);
  }
  site_.fail(snapshot.full_name() + " is deleted, but no schedule made it and nobody asked for that");
}

// Null if the schedule was deleted while its job ran. Another one may have its name by now.
ScheduleChecker::Run* ScheduleChecker::find_run(const std::string& schedule, std::uint64_t index) {
  const auto record = records_.find(schedule);
  if (record == records_.end()) return nullptr;
  const auto run = std::ranges::find(record->second.runs, index, &Run::index);
  return run == record->second.runs.end() ? nullptr : &*run;
}

void ScheduleChecker::check_removal(const std::string& schedule, std::uint64_t index) {
  if (const Run* run = find_run(schedule, index); run && !run->may_go)
    site_.fail("backup " + std::to_string(index) + " is removed before newer ones replace it");
}

void ScheduleChecker::on_backup_removed(const std::string& schedule, std::uint64_t index) {
  Run* run = find_run(schedule, index);
  if (!run) return;
  run->removed = true;
  context_.count(Count::backups_removed);
}

std::string ScheduleChecker::waiting_for() const {
  const Identities entries = identities_of(site_.state());
  const auto is_left = [&](std::uint64_t identity) {
    const auto at = entries.find(identity);
    return at != entries.end() && !at->second->is_protected && !cluster::is_in_trash(at->second->name);
  };
  for (const auto& [name, record] : records_) {
    if (record.settings.policy.paused || scheduled_count(site_.state(), name) == 0) continue;
    bool has_run = false;
    for (const Run& run : record.runs) {
      has_run = has_run || (run.after_faults && run.saved == record.is_backup());
      if (run.may_go && !run.after_faults &&
          (std::ranges::any_of(run.snapshots, is_left) || (run.saved && !run.removed)))
        return "schedule " + name + " does not prune run " + std::to_string(run.index);
    }
    if (!has_run) return "schedule " + name + " does not run";
  }
  return {};
}

}  // namespace sd::sim::protection
