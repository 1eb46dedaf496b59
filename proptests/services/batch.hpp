// Runs seeds in child processes, so that a failed check, an assertion or an endless loop ends only its seed.
#pragma once
#include "apps/sim_runs/simulator.hpp"
#include "proptests/services/settings.hpp"
#include "proptests/services/workload.hpp"

namespace sd::servicesim {

struct Batch {
  std::uint64_t first = 1, last = 1;
  unsigned jobs = 1;
  bool twice = false;  // a seed also fails if its second run differs
  bool until_failure = false;
  Settings settings{};
  bool quiet = false;
};

struct BatchResult {
  std::map<std::uint64_t, runs::Result> failed;              // by seed
  std::map<std::string_view, std::uint64_t> reached;         // every goal, counted over the seeds that passed
  std::map<std::string_view, std::uint64_t> seeds_reaching;  // likewise
  std::uint64_t hash = 0;                                    // of their traces
};

// Prints the reason of each failure, unless the batch is quiet.
BatchResult run_batch(const Subject& subject, const Batch& batch);

}  // namespace sd::servicesim
