// Shows that the checkers catch each planted bug.
#pragma once
#include "apps/sheepsim/recorded_seeds.hpp"
#include "child.hpp"

namespace sd::sim {

// Tries the recorded seed, then first..last, and prints the result. False: no seed catches the bug.
// Unless `options` has words, it uses the bug's steering words, and then tries only the beginning of a long range.
bool catch_bug(std::uint64_t first, std::uint64_t last, BatchOptions options, const SimBugInfo& bug,
               RecordedSeeds& recorded);

// The same for all bugs in steering.hpp that belong to this simulator.
bool catch_bugs(std::uint64_t first, std::uint64_t last, const BatchOptions& options, RecordedSeeds& recorded);

}  // namespace sd::sim
