#include "core/health/schedule_status.hpp"

#include <algorithm>

#include "core/base/shell_command.hpp"
#include "core/base/sim_bug.hpp"
#include "core/cluster/time_text.hpp"

namespace sd::client {

namespace {

// Runs that should have begun by now. The current one counts once it is an hour late.
std::uint64_t overdue_runs(const cluster::State& state, const cluster::Schedule& schedule) {
  const cluster::Timetable& times = schedule.times;
  if (!cluster::is_active(schedule)) return 0;
  return std::max<std::uint64_t>(times.missed(state.clock.wall_s),
                                 state.clock.wall_s >= times.next_s() + cluster::hour_s);
}

bool is_damaged_backup(const cluster::ScheduleRun& run) {
  return run.stage == cluster::ScheduleRun::Stage::saved && !run.damage.text.empty();
}

std::uint64_t damaged_runs(const cluster::Schedule& schedule) {
  return static_cast<std::uint64_t>(std::ranges::count_if(schedule.runs, is_damaged_backup));
}

std::vector<std::string> uncovered_vdis(const cluster::State& state, const cluster::Schedule& schedule) {
  const auto group = state.groups.find(schedule.policy.group);
  if (group == state.groups.end()) return {};
  std::vector<std::string> vdis = replacements_outside(state, group->second);
  vdis.resize(std::min<std::size_t>(vdis.size(), 4));  // bounds a page of schedules
  return vdis;
}

}  // namespace

ScheduleEntry describe_schedule(const cluster::State& state, const cluster::Schedule& schedule) {
  const cluster::SchedulePolicy& policy = schedule.policy;
  ScheduleEntry entry;
  entry.settings = {.name = schedule.name,
                    .vdi = policy.vdi,
                    .group = policy.group,
                    .every_s = schedule.times.every_s,
                    .offset_s = schedule.times.offset_s,
                    .keep = {policy.keep.begin(), policy.keep.end()},
                    .destination = policy.destination,
                    .credentials = policy.credentials,
                    .paused = policy.paused,
                    .verify_every_s = policy.verify_every_s};
  entry.damaged = damaged_runs(schedule);
  entry.uncovered = uncovered_vdis(state, schedule);
  for (const cluster::ScheduleRun& run : schedule.runs) {
    if (!cluster::is_restorable(state, run)) continue;
    ++entry.kept;
    entry.last_success_s = run.at.wall_s;
  }
  entry.error = schedule.error.empty() ? schedule.removal_error : schedule.error;
  entry.missed_in_all = schedule.missed_in_all;
  if (!cluster::is_active(schedule)) return entry;
  entry.next_s = schedule.times.next_s();
  entry.missed = SD_BUG(schedule_hides_missed_run) ? 0 : schedule.missed + overdue_runs(state, schedule);
  entry.missed_in_all += schedule.times.missed(state.clock.wall_s);
  if (schedule.times.due(state.clock)) entry.obstacle = cluster::run_objection(state, schedule).text;
  return entry;
}

ScheduleRunEntry describe_run(const cluster::State& state, const cluster::Schedule& schedule,
                              const cluster::ScheduleRun& run) {
  ScheduleRunEntry entry{run.tag, run.at.wall_s, run.tiers, "incomplete"};
  if (run.tiers == 0)
    entry.state = "expired";
  else if (cluster::is_restorable(state, run))
    entry.state = "done";
  else if (is_damaged_backup(run))
    entry.state = "damaged";
  else if (cluster::is_running(state, run))
    entry.state = schedule.error.empty() ? "running" : "retrying";
  return entry;
}

std::string uncovered_text(const ScheduleEntry& entry) {
  if (entry.uncovered.empty()) return {};
  const std::string &vdi = entry.uncovered.front(), &group = entry.settings.group;
  return "does not cover VDI " + cluster::in_quotes(vdi) +
         ", which has taken a member's name, and the runs with that name will expire; run `" +
         shell_command("dog group add", {group, vdi}) + "`, or `" + shell_command("dog group remove", {group, vdi}) +
         "` to leave it out";
}

void add_schedule_findings(const cluster::State& state, std::vector<Finding>& findings) {
  constexpr std::size_t max_of_a_kind = 8;
  std::size_t late = 0, failed = 0, damaged = 0, incomplete = 0;
  for (const auto& [name, schedule] : state.schedules) {
    if (schedule.missed == 0 && schedule.error.empty() && schedule.removal_error.empty() &&
        overdue_runs(state, schedule) == 0 && damaged_runs(schedule) == 0 && uncovered_vdis(state, schedule).empty())
      continue;
    const ScheduleEntry entry = describe_schedule(state, schedule);
    const std::string subject = "schedule " + cluster::in_quotes(name);
    const std::string end = entry.kept == 0
                                ? ". It has no complete run"
                                : ". Its last complete run began at " + cluster::time_text(entry.last_success_s);
    const FindingSubject about{"schedule", name};
    const auto add = [&](const char* code, const std::string& what) {
      findings.push_back({Severity::warning, code, subject + what + end + "; see `dog schedule list`", {}, about});
    };
    if (entry.missed > 0 && ++late <= max_of_a_kind)
      add("SCHEDULE_MISSED", " has missed " + std::to_string(entry.missed) + (entry.missed == 1 ? " run" : " runs") +
                                 (entry.obstacle.empty() ? "" : ": " + entry.obstacle));
    if (entry.damaged > 0 && ++damaged <= max_of_a_kind)
      add("BACKUP_DAMAGED", " has " + std::to_string(entry.damaged) +
                                (entry.damaged == 1 ? " backup that is" : " backups that are") +
                                " damaged or missing in the archive");
    if (!entry.uncovered.empty() && ++incomplete <= max_of_a_kind)
      findings.push_back({Severity::warning, "SCHEDULE_INCOMPLETE", subject + " " + uncovered_text(entry), {}, about});
    if (!entry.error.empty() && ++failed <= max_of_a_kind)
      add("BACKUP_FAILED", " cannot update its backups: " + entry.error);
  }
}

}  // namespace sd::client
