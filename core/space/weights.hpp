// The vnodes with which nodes fill evenly: `dog cluster reweight`.
//
// Weights in proportion to capacity do not achieve that. The ring skips the failure domains that an object already has,
// so small domains get more than their weight; and a node's points are random, so a few of them give an uneven share.
// So this measures the actual ring, corrects each weight by the node's load, and repeats.
//
// The result depends on the present weights only through their order of magnitude, so a second run changes nothing.
// Only `dog` computes this; the log gets the resulting numbers.
#pragma once
#include <set>

#include "core/space/pool_space.hpp"

namespace sd::client {

// The nodes against which those of `pool` are weighed: also those of all pools that overlap it, directly or not.
std::set<NodeId> weighed_together(std::span<const PoolEntry> pools, const PoolEntry& pool);

// A node's load is its part of a pool's data divided by its part of the pool's capacity. Over several pools it is the
// mean, in which each pool counts by how much of its capacity is provisioned.
struct Reweighting {
  std::map<NodeId, std::uint16_t> vnodes;  // only those that change
  NodeId fullest = 0;
  double load_before = 1, load_after = 1;  // the highest of a node
};
// Of `nodes`, which are weighed together; those without a share keep their weights. Nothing changes unless the highest
// load falls by 3 %, or weights that are far from proportional are no better than proportional ones. The search is
// skipped while that load is below `tolerated`.
Reweighting reweigh(std::span<const PoolEntry> pools, const NodeSpaces& nodes, double tolerated = 0);

}  // namespace sd::client
