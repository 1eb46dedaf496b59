// Runs seeds in child processes, so that a failed check, an assertion or an endless loop ends only its seed.
#pragma once
#include "proptests/services/workload.hpp"

namespace sd::servicesim {

struct Batch {
  std::uint64_t first = 1, last = 1;
  unsigned jobs = 1;
  bool twice = false;  // a seed also fails if its second run differs
  bool until_failure = false;
};

struct BatchResult {
  std::set<std::uint64_t> failed;
  std::map<std::string_view, std::uint64_t> reached;  // every goal, counted over the seeds that passed
  std::uint64_t hash = 0;                             // of their traces
};

// Prints the reason of each failure.
BatchResult run_batch(const Subject& subject, const Batch& batch);

}  // namespace sd::servicesim
