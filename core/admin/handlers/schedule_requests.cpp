#include "core/admin/handlers/schedule_requests.hpp"

#include <algorithm>

#include "core/health/schedule_status.hpp"

namespace sd::client {

namespace {

void add_backup_jobs(const cluster::State& state, const cluster::Schedule& schedule, std::vector<BackupJob>& jobs) {
  using Stage = cluster::ScheduleRun::Stage;
  for (const Stage stage : {Stage::pending, Stage::expired}) {
    const auto run = std::ranges::find(schedule.runs, stage, &cluster::ScheduleRun::stage);
    const bool removal = stage == Stage::expired;
    if (run == schedule.runs.end() || (!removal && !cluster::is_ready(state, *run))) continue;
    jobs.push_back({schedule.name, schedule.id, run->id, removal, run->tag, run->at.wall_s, schedule.policy.destination,
                    schedule.policy.credentials});
    if (removal) continue;
    for (const cluster::DiskId& id : run->snapshots) jobs.back().vdis.push_back(cluster::find_target(state, id)->name);
    jobs.back().verify_every_s = schedule.policy.verify_every_s;
    for (const cluster::ScheduleRun& other : schedule.runs)
      if (other.stage == Stage::saved && state.level >= repairs_level)
        jobs.back().saved.push_back({other.id, other.at.wall_s, other.tag, other.damage.text});
  }
}

}  // namespace

void ScheduleRequests::on(ScheduleSet& request) {
  cluster::SchedulePolicy policy{request.vdi,    request.group,         {}, request.destination, request.credentials,
                                 request.paused, request.verify_every_s};
  if (request.keep.size() > policy.keep.size()) return call_.unsupported("this retention");
  std::ranges::copy(request.keep, policy.keep.begin());
  call_.propose_checked(
      cluster::SetSchedule{{request.name}, std::move(policy), request.every_s, request.offset_s, request.update},
      (request.update ? "change schedule " : "create schedule ") + quoted(request.name));
}

void ScheduleRequests::on(ScheduleDelete& request) {
  call_.propose_checked(cluster::DeleteSchedule{{request.name}}, "delete schedule " + quoted(request.name));
}

void ScheduleRequests::on(ScheduleRunNow& request) {
  call_.propose_checked(cluster::RunSchedule{{request.name}}, "run schedule " + quoted(request.name));
}

void ScheduleRequests::on(ScheduleList& request) {
  const cluster::State& state = call_.backend.state();
  if (!request.one)
    return call_.done_page(SchedulePage{}, state.schedules, request.first, [&](auto& entries, const auto& schedule) {
      entries.push_back(describe_schedule(state, schedule));
    });
  if (!call_.usable() || call_.refuses(cluster::schedule_objection(state, {request.first}))) return;
  const cluster::Schedule& schedule = state.schedules.at(request.first);
  SchedulePage page{{describe_schedule(state, schedule)}, {}};
  for (const cluster::ScheduleRun& run : schedule.runs)
    page.entries.front().runs.push_back(describe_run(state, schedule, run));
  call_.report(page);
}

void ScheduleRequests::on(NextBackupJobs& request) {
  if (!call_.backend.runs_jobs()) return call_.report(BackupJobPage{});
  const cluster::State& state = call_.backend.state();
  call_.done_page(BackupJobPage{}, state.schedules, request.first,
                  [&](auto& jobs, const auto& schedule) { add_backup_jobs(state, schedule, jobs); });
}

void ScheduleRequests::on(ReportBackup& request) {
  std::string error = request.error.substr(0, cluster::max_schedule_text);
  while (!bincode::valid_utf8(error)) error.pop_back();
  cluster::FinishBackup finish{{request.schedule}, request.run, request.removal, std::move(error)};
  finish.unreadable = request.unreadable && call_.backend.state().level >= repairs_level;
  for (const SavedRun& verdict : request.verdicts) {
    if (verdict.damage.size() > limits::max_vdi_name || finish.verdicts.size() == finish.max_verdicts)
      return call_.unsupported("so long a report");
    finish.verdicts.push_back({verdict.run, {verdict.damage}});
  }
  call_.propose_checked(std::move(finish), "record a backup job of schedule " + quoted(request.schedule));
}

}  // namespace sd::client
