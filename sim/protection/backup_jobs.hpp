// Performs one cluster's backup jobs, with the real job queue on each node and the real archive format. The bucket is
// slow, has outages and gets damaged files. Each backup that a job calls good is restored and compared with History.
//
// Not checked: S3 and the lease on a bucket, and loading into a cluster.
#pragma once
#include <map>
#include <vector>

#include "sim/protection/backup_archive.hpp"
#include "sim/protection/inventory.hpp"
#include "sim/protection/schedule_checker.hpp"

namespace sd::sim::protection {

class BackupJobs {
 public:
  BackupJobs(Context& context, Cluster& site, ScheduleChecker& checker, History& history, Inventory& inventory,
             std::unique_ptr<BackupArchive> archive)
      : context_(context),
        site_(site),
        checker_(checker),
        history_(history),
        inventory_(inventory),
        archive_(std::move(archive)),
        queues_(site.world.nodes.size()) {}
  void begin();
  std::string waiting_for();  // until the cluster knows of all damage

 private:
  struct Queue {
    std::uint32_t incarnation = 0;
    backup::JobQueue jobs = {};
  };
  struct Run {
    std::size_t vdis = 0;
    std::map<std::string, Image*> images;  // by each name that a VDI has had
  };
  struct Attempt {
    MachineId node = 0;
    client::BackupJob job;
    std::unique_ptr<BackupProcess> process;
    bool was_saved = false;  // the archive had the run when the attempt began
    bool disturbed = false;  // the archive was damaged meanwhile
  };

  void on_transition(const Transition& change);
  void strike();
  void poll_later(MachineId node);
  void poll(MachineId node);
  bool is_alive(MachineId node) const;
  void start(MachineId node, const client::BackupJob& job);
  void resume(const Reply& reply);
  void send(const BackupProcess::Step& step, unsigned attempts);
  void end_attempt(const backup::JobOutcome& outcome);
  void report(MachineId node, const client::BackupJob& job, const backup::JobOutcome& outcome);
  void check_verdicts(const Attempt& attempt, const backup::JobOutcome& outcome);
  bool restores(std::uint64_t run, const std::string& tag);

  Context& context_;
  Cluster& site_;
  ScheduleChecker& checker_;
  History& history_;
  Inventory& inventory_;
  const std::unique_ptr<BackupArchive> archive_;
  std::vector<Queue> queues_;
  std::optional<Attempt> attempt_;  // it has the archive's lock
  std::map<std::uint64_t, Run> runs_;
  Time down_until_ = 0;
  bool only_evident_ = false;  // damage changes sizes, so no rot excuses a wrong verdict
  bool was_damaged_ = false, has_rot_ = false;
};

}  // namespace sd::sim::protection
