// Decides which backup job a node performs next. The cluster log says what is to be done (NextBackupJobs), so this
// machine only orders the jobs and delays retries; a node may lose its state at any time.
//
//   if (const auto job = queue.next(all_jobs, now)) {
//     ... save or remove ...
//     if (const auto report = queue.on_finished(*job, outcome, later)) ... send it; it may be lost ...
//   }
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <tuple>

#include "core/api/protection_protocol.hpp"
#include "core/base/time.hpp"

namespace sd::backup {

struct JobOutcome {
  std::string error{};  // empty: it succeeded
  bool busy = false;    // the error is that another writer has the archive
  std::vector<client::SavedRun> verdicts{};
  bool unreadable = false;  // see cluster::FinishBackup
};

class JobQueue {
 public:
  static constexpr Time first_delay = seconds(1), max_delay = seconds(300);
  static constexpr std::size_t max_running = 16;
  // After a change of leader, the previous one may still be finishing the job.
  static constexpr std::uint32_t unreported_busy_attempts = 5;

  // The job that has been due for longest, so that none starves; a save before a removal. Jobs that are no longer
  // `offered` are forgotten. An endpoint gets one job at a time, so a silent one delays no other.
  std::optional<client::BackupJob> next(std::span<const client::BackupJob> offered, Time now);
  // While the job is still offered, it is repeated after a delay that doubles each time.
  std::optional<client::ReportBackup> on_finished(const client::BackupJob& job, const JobOutcome& outcome, Time now);

 private:
  // Includes the credentials, so that correcting them ends the delay.
  using Key = std::tuple<std::uint64_t, std::uint64_t, bool, std::string>;
  static Key key_of(const client::BackupJob& job) { return {job.schedule_id, job.run, job.removal, job.credentials}; }
  struct Entry {
    Time due = 0;
    std::uint32_t attempts = 0;
  };
  std::map<Key, Entry> entries_;
  std::set<std::string> busy_endpoints_;
};

}  // namespace sd::backup
