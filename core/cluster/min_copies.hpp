// The floor on redundancy: a write waits rather than being acknowledged by fewer replicas.
//
// The state stores a floor as a number of copies, whatever the redundancy. An erasure-coded object needs as many strips
// as survive the same number of losses. So one floor of the cluster fits all VDIs, and a VDI keeps its floor through a
// conversion.
#pragma once
#include <algorithm>
#include <cstdint>

#include "core/cluster/state.hpp"

namespace sd::cluster {

// How many of its replicas an acknowledged write of this VDI can lose. Never more than its data has to spare.
std::uint8_t spare_replicas(const State& state, const Vdi& vdi);

// The floor in the unit of this redundancy: copies, or strips.
constexpr std::uint8_t min_replicas(Redundancy redundancy, std::uint8_t spare) {
  return static_cast<std::uint8_t>(redundancy.data + std::min(spare, redundancy.parity));
}
std::uint8_t min_replicas(const State& state, const Vdi& vdi);

// A lower bound on the replicas that take part in a write to an object with `replicas` copies or strips.
std::size_t fewest_writers(const EpochRecord& epoch, std::size_t replicas);

}  // namespace sd::cluster
