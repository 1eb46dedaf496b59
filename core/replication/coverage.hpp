// The coverage rule of peering (verdict.hpp), for any object that a ring could place.
#pragma once
#include <map>

#include "core/cluster/placement.hpp"

namespace sd::replication {

// The nodes that have told which objects they store, each with its ObjectReply::blind_through.
using Replied = std::map<NodeId, std::uint64_t>;

// Whether an object with so many replicas that none of these nodes stores had no acknowledged write in the period: all
// its replicas have replied, or one that cannot have lost a write.
bool covers_every_placement(const cluster::State& state, const cluster::Placement::Period& period,
                            const Replied& replied, std::size_t replicas, bool patience_over);

// Every replica that peering could ask; and with `all_stores` the storage nodes that are off the ring, because they are
// being drained or may have left the pool. These may hold misplaced copies.
ActingSet nodes_to_compare(const cluster::State& state, const cluster::PoolPlacement& placement, bool all_stores);

}  // namespace sd::replication
