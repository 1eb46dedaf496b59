#include "coverage.hpp"

#include <algorithm>

#include "core/base/sim_probe.hpp"

#ifdef SD_COVERAGE
extern "C" std::uint64_t __start___llvm_prf_cnts[], __stop___llvm_prf_cnts[];  // the linker defines them
#endif

namespace sd::sim::coverage {

namespace {

// The first points are a square of probes, whose diagonal stands for single ones.
constexpr auto probe_count = static_cast<std::uint32_t>(Probe::count);
constexpr std::uint32_t first_region = probe_count * probe_count;

#ifndef SD_SIM_BUGS
Probes probes_reached;
#endif

std::span<std::uint64_t> region_counters() {
#ifdef SD_COVERAGE
  return {__start___llvm_prf_cnts, __stop___llvm_prf_cnts};
#else
  return {};
#endif
}

}  // namespace

bool BugsMet::contains(SimBug bug) const {
  return by_position.test(static_cast<std::size_t>(std::ranges::find(sim_bugs, bug, &SimBugInfo::id) - sim_bugs));
}

BugsMet bugs_met() {
  BugsMet met;
#ifdef SD_SIM_BUGS
  for (std::size_t i = 0; i < std::size(sim_bugs); ++i) met.by_position[i] = switch_was_read(sim_bugs[i].id);
#endif
  return met;
}

bool counts_code() { return !region_counters().empty(); }

std::uint32_t points() { return first_region + static_cast<std::uint32_t>(region_counters().size()); }

bool is_pair(std::uint32_t point) { return point < first_region && point / probe_count != point % probe_count; }

void reset() {
  probes_reached.reset();
#ifdef SD_SIM_BUGS
  std::ranges::fill(switches_read, false);
#endif
  std::ranges::fill(region_counters(), 0);
}

std::uint64_t count_of(std::uint32_t point) {
  if (point >= first_region) return region_counters()[point - first_region];
  return probes_reached[point / probe_count] && probes_reached[point % probe_count] ? 1 : 0;
}

std::size_t collect(Hit* out) {
  std::size_t found = 0;
  for (std::uint32_t a = 0; a < probe_count; ++a)
    for (std::uint32_t b = a; b < probe_count && probes_reached[a]; ++b)
      if (probes_reached[b]) out[found++] = {a * probe_count + b, 1};
  std::uint32_t point = first_region;
  for (const std::uint64_t count : region_counters()) {
    if (count != 0) out[found++] = {point, static_cast<std::uint32_t>(std::min<std::uint64_t>(count, UINT32_MAX))};
    ++point;
  }
  return found;
}

void add(std::span<const Hit> hits) {
  for (const Hit& hit : hits)
    if (hit.point >= first_region) region_counters()[hit.point - first_region] += hit.count;
}

}  // namespace sd::sim::coverage
