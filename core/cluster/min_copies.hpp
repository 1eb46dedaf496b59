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

// Stored instead of a number: an acknowledged write survives one loss if writes can still go on after one. So 3 copies
// need 2, 2 copies need 1, 2:1 needs 2 strips, and 4:2 needs 5.
inline constexpr std::uint8_t auto_min_copies = UINT8_MAX;
static_assert(auto_min_copies > limits::max_copies);

// The VDI's own setting, or else the cluster's.
inline std::uint8_t min_copies_setting(const State& state, const Vdi& vdi) {
  return vdi.min_copies != 0 ? vdi.min_copies : state.min_copies;
}

// How many of its replicas an acknowledged write of this VDI can lose. Never more than its data has to spare.
std::uint8_t spare_replicas(const State& state, const Vdi& vdi);

// The floor in the unit of this redundancy: copies, or strips.
constexpr std::uint8_t min_replicas(Redundancy redundancy, std::uint8_t spare) {
  return static_cast<std::uint8_t>(redundancy.data + std::min(spare, redundancy.parity));
}
std::uint8_t min_replicas(const State& state, const Vdi& vdi);

// The failure domains of the pool's storage nodes, up or down.
std::size_t storage_domains(const State& state, PoolId pool);
// Whether the floor stops the VDI's writes as soon as one node is down, in a pool with so many storage_domains.
bool leaves_no_spare(const State& state, const Vdi& vdi, std::size_t domains);

// A lower bound on the replicas that take part in a write to an object with `replicas` copies or strips.
std::size_t fewest_writers(const EpochRecord& epoch, std::size_t replicas);

}  // namespace sd::cluster
