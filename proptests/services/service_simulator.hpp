// servicesim's runs for the commands in apps/sim_runs. Their words must be valid (settings.hpp).
#pragma once
#include "apps/sim_runs/fault_tally.hpp"
#include "apps/sim_runs/simulator.hpp"
#include "proptests/services/batch.hpp"

namespace sd::servicesim {

class ServiceSimulator final : public runs::Simulator {
 public:
  ServiceSimulator(Subject subject, unsigned jobs) : subject_(std::move(subject)), jobs_(jobs) {}

  std::string name() const override { return std::string(subject_.name); }
  std::string command() const override { return "servicesim " + name(); }
  int nondeterminism_code() const override { return 1; }
  // A bug must have been planted by the caller.
  void run(const runs::Run& first, std::uint64_t last_seed, const OnResult& each) override;
  runs::Words full_words(const runs::Run& run) const override;
  std::vector<runs::Words> reductions(const runs::Run& run) const override;
  int summarize(const runs::Words& words) const override;

  // Adds the seeds that passed to the summary.
  void count(const Batch& batch, const BatchResult& result);

 private:
  Subject subject_;
  unsigned jobs_;
  runs::FaultTally faults_;
};

}  // namespace sd::servicesim
