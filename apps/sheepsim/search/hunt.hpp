// sheepsim --search: looks for faults in the product, and saves each failure.
#pragma once
#include <chrono>

#include "search.hpp"

namespace sd::sim {

struct HuntOptions {
  SearchOptions search;
  std::chrono::seconds cpu_time{};  // of all processes together
  unsigned processes = 1;
  std::string failures{};  // a directory; empty: soak-failures
  std::string corpus{};    // a directory; empty: the corpus is not kept
  bool stop_at_failure = false;
  std::string start_to_write{};  // a file for a new starting corpus; empty: none
};

// Returns the exit code of the first failure, 0 if there was none, or 1 if a file or directory cannot be used.
int hunt(const HuntOptions& options);

}  // namespace sd::sim
