// Pools that have fewer failure domains than their VDIs have copies, on purpose: docs/design/pools.md.
//
// Such a VDI is stored like one whose other nodes are missing, so recovery adds its copies when nodes join, and those
// of its snapshots too. Pool::copy_limit says that nothing is wrong meanwhile. From operations_level on.
#pragma once

#include "core/cluster/state.hpp"

namespace sd::cluster {

// What data with this redundancy has while all nodes of the pool are up. Erasure codes have no limit.
Redundancy expected_redundancy(const Pool& pool, Redundancy requested);
Redundancy expected_redundancy(const State& state, PoolId pool, Redundancy requested);
// The most copies, or with a policy the most strips, that a new VDI of the pool may ask for.
std::size_t most_replicas(const State& state, const Pool& pool, std::uint8_t policy);
// Sets the limit to the pool's failure domains, or removes it if those are enough for all its copies. Only domains
// with a node that is up raise a limit.
void limit_copies_to_domains(State& state, Pool& pool);
// After the members have changed.
void raise_copy_limits(State& state);

}  // namespace sd::cluster
