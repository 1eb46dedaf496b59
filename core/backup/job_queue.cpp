#include "core/backup/job_queue.hpp"

#include <algorithm>

namespace sd::backup {

std::optional<client::BackupJob> JobQueue::next(std::span<const client::BackupJob> offered, Time now) {
  std::map<Key, Entry> current;
  for (const client::BackupJob& job : offered) {
    const auto known = entries_.find(key_of(job));
    current.emplace(key_of(job), known == entries_.end() ? Entry{now} : known->second);
  }
  entries_ = std::move(current);
  const auto due = [&](const client::BackupJob& job) { return entries_.at(key_of(job)).due; };
  const auto first = std::ranges::min_element(
      offered, {}, [&](const client::BackupJob& job) { return std::tuple(due(job), job.removal, job.run); });
  if (first == offered.end() || due(*first) > now) return std::nullopt;
  return *first;
}

std::optional<client::ReportBackup> JobQueue::on_finished(const client::BackupJob& job, const JobOutcome& outcome,
                                                          Time now) {
  Entry& entry = entries_[key_of(job)];
  entry.due = now + std::min(first_delay << std::min(entry.attempts, 16u), max_delay);
  ++entry.attempts;
  if (outcome.busy && entry.attempts <= unreported_busy_attempts) return std::nullopt;
  return client::ReportBackup{job.schedule, job.run, job.removal, outcome.error};
}

}  // namespace sd::backup
