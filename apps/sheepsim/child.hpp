// Runs jobs in child processes, so that a broken invariant (which aborts) or an endless loop ends only one run.
#pragma once
#include <functional>

#include "job.hpp"

namespace sd::sim {

struct BatchOptions : RunOptions {
  unsigned jobs = 1;  // processes
};

// Each of `processes` children asks `next` for a job whenever it is idle, and ends if there is none. Results arrive in
// the order in which the runs end. If `each` returns false, all children are stopped.
void run_jobs(unsigned processes, const std::function<std::optional<Job>(unsigned child)>& next,
              const std::function<bool(unsigned child, const SeedResult&)>& each);

// Likewise the seeds first..last, both included.
void run_seeds(std::uint64_t first, std::uint64_t last, const BatchOptions& options,
               const std::function<bool(const SeedResult&)>& each);
SeedResult run_one(std::uint64_t seed, const RunOptions& options);

}  // namespace sd::sim
