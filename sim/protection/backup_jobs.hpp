// Performs one cluster's backup jobs, with the real job queue on each node. The bucket is a set of runs; it is slow and
// has outages. Every backup that the cluster counts as saved must be in it.
//
// Not checked: the archive's format and S3, which are in runtime/.
#pragma once
#include <set>
#include <vector>

#include "core/backup/job_queue.hpp"
#include "sim/protection/schedule_checker.hpp"

namespace sd::sim::protection {

class BackupJobs {
 public:
  BackupJobs(Context& context, Cluster& site, ScheduleChecker& checker)
      : context_(context), site_(site), checker_(checker), processes_(site.world.nodes.size()) {}
  void begin();

 private:
  struct Process {
    std::uint32_t incarnation = 0;
    backup::JobQueue queue = {};
  };
  void poll_later(MachineId node);
  void poll(MachineId node);
  void finish(MachineId node, const client::BackupJob& job);
  backup::JobOutcome perform(const client::BackupJob& job);
  void check_bucket();

  Context& context_;
  Cluster& site_;
  ScheduleChecker& checker_;
  std::vector<Process> processes_;
  std::set<std::uint64_t> bucket_;
  Time down_until_ = 0;
};

}  // namespace sd::sim::protection
