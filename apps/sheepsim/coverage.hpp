// What a run has reached. A *point* is a probe, a pair of probes or, in the preset "search", a region of core/.
#pragma once
#include <bitset>
#include <cstdint>
#include <span>

#include "core/base/sim_bug_list.hpp"

namespace sd::sim::coverage {

struct Hit {
  std::uint32_t point = 0;
  std::uint32_t count = 0;  // saturates; at most 1 for probes
};

// The planted bugs whose switch a run has read.
struct BugsMet {
  std::bitset<std::size(sim_bugs)> by_position{};
  [[nodiscard]] bool contains(SimBug bug) const;
};

bool counts_code();
std::uint32_t points();
bool is_pair(std::uint32_t point);

// These concern the current process.
void reset();
std::uint64_t count_of(std::uint32_t point);
// Writes the points that were reached since `reset`, and returns their number. `out` has space for all points.
std::size_t collect(Hit* out);
BugsMet bugs_met();
// Adds the hits of another process to the profile that this one writes when it exits.
void add(std::span<const Hit> hits);

}  // namespace sd::sim::coverage
