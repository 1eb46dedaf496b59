// sheepsim --measure: the CPU time that a search needs to catch each planted bug. The searches are independent, and
// none is told anything about its bug.
#pragma once
#include <chrono>

#include "search.hpp"

namespace sd::sim {

// Prints a line for each bug, then the share that was caught and the median. No bugs: all that sheepsim can reach.
// Returns 0, or the exit code of a run that also fails without its bug.
int measure_search(std::vector<SimBug> bugs, const SearchOptions& options, std::chrono::seconds limit,
                   unsigned processes);

}  // namespace sd::sim
