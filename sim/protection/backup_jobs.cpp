#include "sim/protection/backup_jobs.hpp"
#include "core/compat/frames.hpp"

namespace sd::sim::protection {

void BackupJobs::begin() {
  for (const auto& node : site_.world.nodes) poll_later(node->id());
  context_.during_faults(seconds(5), [this] { down_until_ = context_.now + context_.below(seconds(4)); });
  site_.log.observers.emplace_back([this](const Transition&) { check_bucket(); });
}

void BackupJobs::poll_later(MachineId node) {
  context_.after(milliseconds(300), [this, node] { poll(node); });
}

void BackupJobs::poll(MachineId node) {
  const NodeMachine& machine = *site_.world.nodes[node];
  if (!machine.responds() || !cluster::has_backup_jobs(machine.node()->state())) return poll_later(node);
  if (processes_[node].incarnation != machine.incarnations()) processes_[node] = {machine.incarnations()};
  site_.caller.send(node, client::encode_request({}, client::NextBackupJobs{}), [this, node](const Reply& reply) {
    const auto page = decoded<client::BackupJobPage>(reply);
    const auto job = page ? processes_[node].queue.next(page->entries, context_.now) : std::nullopt;
    if (!job) return poll_later(node);
    const Time longest = milliseconds(context_.one_in(6) ? 3000 : 200);
    context_.after(context_.below(longest), [this, node, chosen = *job] { finish(node, chosen); });
  });
}

// If the node has died meanwhile, the bucket has changed and nobody reports it.
void BackupJobs::finish(MachineId node, const client::BackupJob& job) {
  poll_later(node);
  const backup::JobOutcome outcome = perform(job);
  site_.world.trace("backup", (job.removal ? "removes " : "saves ") + job.tag + " " + outcome.error);
  if (!outcome.error.empty()) context_.count(Count::backups_failed);
  if (processes_[node].incarnation != site_.world.nodes[node]->incarnations()) return;
  if (const auto report = processes_[node].queue.on_finished(job, outcome, context_.now))
    site_.caller.send(node, client::encode_request({}, *report), [](const Reply&) {});
}

backup::JobOutcome BackupJobs::perform(const client::BackupJob& job) {
  if (context_.now < down_until_) return {"the bucket is unavailable"};
  if (job.removal) {
    if (bucket_.erase(job.run) > 0) checker_.on_backup_removed(job.schedule, job.run);
    return {};
  }
  for (const std::string& vdi : job.vdis) {
    const cluster::Vdi* snapshot = site_.state().find(vdi + "@" + job.tag);
    if (!snapshot || snapshot->frozen != job.run) return {"a snapshot was deleted"};
    if (!snapshot->sealed) site_.fail(snapshot->full_name() + " is offered for a backup before it is sealed");
  }
  if (bucket_.insert(job.run).second) context_.count(Count::backups_saved);
  return {};
}

void BackupJobs::check_bucket() {
  for (const auto& [name, schedule] : site_.state().schedules)
    for (const cluster::ScheduleRun& run : schedule.runs)
      if (run.stage == cluster::ScheduleRun::Stage::saved && !bucket_.contains(run.id))
        site_.fail("backup " + run.tag + " counts as saved and is not in the bucket");
}

}  // namespace sd::sim::protection
