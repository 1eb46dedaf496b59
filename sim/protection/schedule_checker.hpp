// A schedule runs once in each period of the leaders' clocks, and reports the periods that it missed. It deletes only
// its own snapshots, and only when enough newer runs are complete and enough true time has passed. In the end it has
// deleted all that it may.
//
// Runs are too short for the tiers from `daily` on; core/cluster has unit tests for them.
#pragma once
#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/protection/cluster.hpp"

namespace sd::sim::protection {

class ScheduleChecker {
 public:
  ScheduleChecker(Context& context, Cluster& site);
  void check_removal(const std::string& schedule, std::uint64_t run);
  void on_backup_removed(const std::string& schedule, std::uint64_t run);
  std::string waiting_for() const;

 private:
  struct Run {
    std::uint64_t index = 0;
    Time at = 0;
    std::set<std::uint64_t> snapshots;  // identities
    bool hourly = false, after_faults = false;
    bool saved = false, removed = false, damaged = false;  // of a backup
    bool may_go = false;
  };
  struct Record {
    cluster::SetSchedule settings;
    std::uint64_t period = 0, hour = 0;  // of the last run
    Time last_at = 0;
    std::vector<Run> runs;
    bool is_backup() const { return !settings.policy.destination.empty(); }
    std::uint64_t period_of(std::uint64_t wall_s) const;
  };
  void on_transition(const Transition& change);
  void on_report(const Transition& change, const cluster::FinishBackup& finish);
  void check_run(const Transition& change, const std::string& name, Record& record);
  Run* find_run(const std::string& schedule, std::uint64_t index);
  void apply_retention(const Identities& entries, Record& record) const;
  void check_deletion(const Transition& change, const cluster::Vdi& snapshot);

  Context& context_;
  Cluster& site_;
  std::map<std::string, Record> records_;
};

}  // namespace sd::sim::protection
