// sheepsim --scale-costs: what events cost as nodes, VDIs, snapshots and objects grow, one at a time.
#pragma once
#include <cstdint>

namespace sd::sim {

// Prints a Markdown table for each size up to `most` times the base, in steps of ten. Returns the exit code.
int measure_scale(std::uint32_t most);

}  // namespace sd::sim
