// The commands that run the seeds first..last. Each returns the exit code.
#pragma once
#include "child.hpp"
#include "recorded_seeds.hpp"

namespace sd::sim {

int many_seeds(std::uint64_t first, std::uint64_t last, const BatchOptions& options, bool keep_going, bool show_probes);
// Runs the recorded seeds, and then those of the range until every probe is reached.
int reach_probes(std::uint64_t first, std::uint64_t last, const BatchOptions& options, RecordedSeeds& recorded);
int check_determinism(std::uint64_t first, std::uint64_t last, const BatchOptions& options);

}  // namespace sd::sim
