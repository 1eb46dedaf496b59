#include "core/backup/job_queue.hpp"

#include <algorithm>

namespace sd::backup {

namespace {

std::string endpoint_of(const client::BackupJob& job) {
  const std::size_t host = job.destination.find("//");
  return job.destination.substr(0, job.destination.find('/', host == std::string::npos ? 0 : host + 2));
}

}  // namespace

std::optional<client::BackupJob> JobQueue::next(std::span<const client::BackupJob> offered, Time now) {
  std::map<Key, Entry> current;
  for (const client::BackupJob& job : offered) {
    const auto known = entries_.find(key_of(job));
    current.emplace(key_of(job), known == entries_.end() ? Entry{now} : known->second);
  }
  entries_ = std::move(current);
  const auto due = [&](const client::BackupJob& job) {
    return busy_endpoints_.contains(endpoint_of(job)) ? never : entries_.at(key_of(job)).due;
  };
  const auto first = std::ranges::min_element(
      offered, {}, [&](const client::BackupJob& job) { return std::tuple(due(job), job.removal, job.run); });
  if (first == offered.end() || due(*first) > now || busy_endpoints_.size() == max_running) return std::nullopt;
  busy_endpoints_.insert(endpoint_of(*first));
  return *first;
}

std::optional<client::ReportBackup> JobQueue::on_finished(const client::BackupJob& job, const JobOutcome& outcome,
                                                          Time now) {
  busy_endpoints_.erase(endpoint_of(job));
  Entry& entry = entries_[key_of(job)];
  entry.due = now + std::min(first_delay << std::min(entry.attempts, 16u), max_delay);
  ++entry.attempts;
  if (outcome.busy && entry.attempts <= unreported_busy_attempts) return std::nullopt;
  return client::ReportBackup{job.schedule, job.run, job.removal, outcome.error, outcome.verdicts, outcome.unreadable};
}

}  // namespace sd::backup
