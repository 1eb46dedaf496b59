// What the seeds of a batch have really tested.
#pragma once
#include "apps/sim_runs/fault_tally.hpp"
#include "child.hpp"

namespace sd::sim {

class BatchSummary {
 public:
  explicit BatchSummary(const BatchOptions& options) : simulator_(options.simulator) {}

  void add(const Report& report);
  std::uint64_t counted() const { return faults_.seeds(); }  // without the skipped seeds
  // Not ok if no seed ran, or if a fault or an upgrade that the words force never happened in a large batch.
  Outcome print(const std::vector<std::string>& words) const;

 private:
  runs::Words forced_by(const std::vector<std::string>& words) const;

  SimulatorId simulator_;
  std::uint64_t skipped_ = 0;
  runs::FaultTally faults_;
};

}  // namespace sd::sim
