// sheepsim's runs, for the commands in apps/sim_runs.
#pragma once
#include "apps/sim_runs/simulator.hpp"
#include "batch_summary.hpp"

namespace sd::sim {

runs::Result result_of(std::uint64_t seed, const Report& report);
runs::Run run_of(const Job& job);
// Without its planted bug. The error says why sheepsim cannot run it.
std::expected<Job, std::string> job_of(const runs::SavedRun& saved);

class ClusterSimulator final : public runs::Simulator {
 public:
  // Each run brings its own words and planted bug.
  explicit ClusterSimulator(const BatchOptions& options) : options_(options), summary_(options) {}

  std::string name() const override { return std::string(info_of(options_.simulator).name); }
  std::string command() const override { return "sheepsim"; }
  int nondeterminism_code() const override { return static_cast<int>(Outcome::nondeterminism); }
  void run(const runs::Run& first, std::uint64_t last_seed, const OnResult& each) override;
  runs::Words full_words(const runs::Run& run) const override;
  std::vector<runs::Words> reductions(const runs::Run& run) const override;
  int summarize(const runs::Words& words) const override { return static_cast<int>(summary_.print(words)); }

 private:
  BatchOptions options_;
  BatchSummary summary_;
};

}  // namespace sd::sim
