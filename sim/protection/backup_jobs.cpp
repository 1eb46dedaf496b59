#include "sim/protection/backup_jobs.hpp"

#include <algorithm>

#include "core/cluster/target.hpp"
#include "core/compat/frames.hpp"
#include "core/health/schedule_status.hpp"

namespace sd::sim::protection {

void BackupJobs::begin() {
  for (const auto& node : site_.world.nodes) poll_later(node->id());
  context_.during_faults(seconds(5),
                         [this] { down_until_ = context_.now + context_.below(seconds(context_.plan.dense ? 1 : 4)); });
  only_evident_ = context_.plan.archive_damage && !context_.one_in(context_.plan.dense ? 4 : 2);
  if (only_evident_)
    context_.during_faults(seconds(4), [this] { strike(); });
  else if (context_.plan.archive_damage)
    context_.repeat(seconds(1), [this] { strike(); });
  site_.log.observers.emplace_back([this](const Transition& change) { on_transition(change); });
}

void BackupJobs::on_transition(const Transition& change) {
  for (const auto& [name, schedule] : change.after.schedules)
    for (const cluster::ScheduleRun& run : schedule.runs) {
      if (run.stage == cluster::ScheduleRun::Stage::saved && !was_damaged_ && !archive_->has(run.id))
        site_.fail("backup " + run.tag + " counts as saved and is not in the bucket");
      if (run.stage != cluster::ScheduleRun::Stage::pending) continue;
      Run& known = runs_[run.id];
      known.vdis = run.snapshots.size();
      for (const cluster::DiskId& id : run.snapshots)
        if (const cluster::Vdi* vdi = cluster::find_target(change.after, id); vdi && vdi->is_snapshot())
          known.images[vdi->name] = &inventory_.image(vdi->known_as);
    }
}

void BackupJobs::strike() {
  using enum BackupArchive::Damage;
  const auto kind = only_evident_         ? context_.any_of(std::array{deleted, truncated})
                    : context_.one_in(12) ? rotten
                                          : context_.any_of(std::array{deleted, truncated, overwritten});
  const std::string file = archive_->damage(kind, context_.below(1u << 30));
  if (file.empty()) return;
  site_.world.trace("faults", "damage of kind " + std::to_string(static_cast<int>(kind)) + " to " + file);
  was_damaged_ = true;
  // The next job compares a file's time with that of the latest save.
  has_rot_ = has_rot_ || kind == rotten || (kind == overwritten && (attempt_ || file.starts_with("saves/")));
  if (attempt_) attempt_->disturbed = true;
  context_.count(Count::archive_files_damaged);
}

// --- Running jobs

void BackupJobs::poll_later(MachineId node) {
  context_.after(milliseconds(context_.plan.dense ? 100 : 300), [this, node] { poll(node); });
}

bool BackupJobs::is_alive(MachineId node) const {
  return site_.world.nodes[node]->running() && queues_[node].incarnation == site_.world.nodes[node]->incarnations();
}

void BackupJobs::poll(MachineId node) {
  const NodeMachine& machine = *site_.world.nodes[node];
  if (!machine.responds() || !cluster::has_backup_jobs(machine.node()->state())) return poll_later(node);
  if (!is_alive(node)) queues_[node] = {machine.incarnations()};
  const std::string request = client::encode_request({.tagged = true}, client::NextBackupJobs{});
  site_.caller.send(node, request, [this, node](const Reply& reply) {
    const auto page = decoded<client::BackupJobPage>(reply);
    const auto job = page ? queues_[node].jobs.next(page->entries, context_.now) : std::nullopt;
    if (!job) return poll_later(node);
    const Time longest = milliseconds(context_.one_in(6) ? 3000 : 200);
    context_.after(context_.below(longest), [this, node, chosen = *job] { start(node, chosen); });
  });
}

void BackupJobs::start(MachineId node, const client::BackupJob& job) {
  if (attempt_) return report(node, job, {"another process is writing to the archive", true});
  attempt_.emplace(node, job, archive_->start(job), archive_->has(job.run));
  resume({});
}

void BackupJobs::resume(const Reply& reply) {
  if (!is_alive(attempt_->node)) return end_attempt({"its node has stopped"});
  const BackupProcess::Step step = attempt_->process->resume(reply);
  if (attempt_->job.removal && attempt_->was_saved && !attempt_->disturbed && !archive_->has(attempt_->job.run))
    checker_.check_removal(attempt_->job.schedule, attempt_->job.run);
  if (step.outcome) return end_attempt(*step.outcome);
  if (!step.request.empty()) return send(step, step.may_repeat ? 3 : 1);
  context_.after(context_.below(milliseconds(10)),
                 [this] { resume(context_.now < down_until_ ? Reply{} : Reply{client::Success{}}); });
}

void BackupJobs::send(const BackupProcess::Step& step, unsigned attempts) {
  site_.caller.send(attempt_->node, step.request, [=, this](const Reply& reply) {
    const auto* failure = reply ? std::get_if<client::Failure>(&*reply) : nullptr;
    if (attempts == 1 || (reply && (!failure || failure->error != client::SdError::again))) return resume(reply);
    context_.after(milliseconds(200), [=, this] { send(step, attempts - 1); });
  });
}

void BackupJobs::end_attempt(const backup::JobOutcome& outcome) {
  Attempt attempt = *std::exchange(attempt_, std::nullopt);
  attempt.process.reset();
  const client::BackupJob& job = attempt.job;
  site_.world.trace("backup", (job.removal ? "removes " : "saves ") + job.tag + " " + outcome.error);
  if (!outcome.error.empty()) context_.count(Count::backups_failed);
  if (!job.removal && outcome.error.empty()) check_verdicts(attempt, outcome);
  if (job.removal && (outcome.error.empty() || outcome.unreadable)) {
    checker_.on_backup_removed(job.schedule, job.run);
    if (archive_->has(job.run)) site_.fail("backup " + job.tag + " counts as removed and is in the bucket");
  }
  // Damage during a job excuses its result, so some comes between jobs. The next job follows at once.
  if (only_evident_ && !context_.healed && !job.removal && outcome.error.empty()) {
    for (std::uint64_t left = 1 + context_.below(2); left > 0; --left) strike();
    site_.order("run " + job.schedule, client::ScheduleRunNow{job.schedule});
  }
  report(attempt.node, job, outcome);
}

void BackupJobs::report(MachineId node, const client::BackupJob& job, const backup::JobOutcome& outcome) {
  poll_later(node);
  if (!is_alive(node)) return;
  if (const auto result = queues_[node].jobs.on_finished(job, outcome, context_.now))
    site_.caller.send(node, client::encode_request({.tagged = true}, *result), [](const Reply&) {});
}

// --- Checking

bool BackupJobs::restores(std::uint64_t run, const std::string& tag) {
  const auto vdis = archive_->restore(run);
  if (vdis.size() != runs_.at(run).vdis) return false;
  for (const auto& [vdi, bytes] : vdis) {
    Image& image = *runs_.at(run).images.at(vdi);
    const std::string name = "backup " + site_.name + "/" + vdi + "@" + tag;
    if (bytes.size() != image.size) site_.fail(name + " has the wrong size");
    const std::uint32_t end = context_.plan.cells_within(bytes.size());
    for (std::uint32_t first = 0; first < end; first += region_cells)
      history_.on_read(name, image, first,
                       std::string_view(bytes).substr(context_.plan.offset_of(first),
                                                      std::size_t{std::min(region_cells, end - first)} * cell_bytes));
  }
  context_.count(Count::backups_restored);
  return true;
}

// Rot is found only when the file is due to be read, and other damage only by a job that begins after it.
void BackupJobs::check_verdicts(const Attempt& attempt, const backup::JobOutcome& outcome) {
  context_.count(Count::backups_saved);
  std::vector<client::SavedRun> runs = attempt.job.saved;
  runs.push_back({.run = attempt.job.run, .tag = attempt.job.tag});
  for (client::SavedRun& run : runs) {
    const auto verdict = std::ranges::find(outcome.verdicts, run.run, &client::SavedRun::run);
    if (verdict != outcome.verdicts.end()) {
      if (!verdict->damage.empty()) context_.count(Count::backups_found_damaged);
      run.damage = verdict->damage;
    }
    const bool is_whole = restores(run.run, run.tag);
    const bool is_new = run.run == attempt.job.run && !attempt.was_saved;
    if (!is_whole && (is_new || run.damage.empty()) && !has_rot_ && !attempt.disturbed)
      site_.fail("backup " + run.tag + (is_new ? " is new" : " counts as good") + " and cannot be restored");
    if (!run.damage.empty() && !was_damaged_ && archive_->has(run.run))
      site_.fail("backup " + run.tag + " counts as damaged, although nothing is");
  }
}

// Only a new run checks the archive. Rot is found within the period of the verification, which must fit into the run.
std::string BackupJobs::waiting_for() {
  const cluster::State& state = site_.state();
  for (const auto& [name, schedule] : state.schedules) {
    if (!cluster::is_active(schedule) || cluster::run_objection(state, schedule).status == Status::not_found) continue;
    if (has_rot_ && !schedule.policy.destination.empty() && schedule.policy.verify_every_s == 0) {
      client::ScheduleSet set = client::describe_schedule(state, schedule).settings;
      set.verify_every_s = 10;
      set.update = true;
      site_.order("shorten the verification period of " + name, set);
    }
    for (const cluster::ScheduleRun& run : schedule.runs)
      if (run.stage == cluster::ScheduleRun::Stage::saved && run.damage.text.empty() && !restores(run.id, run.tag))
        return "backup " + run.tag + " still counts as good";
  }
  return {};
}

}  // namespace sd::sim::protection
