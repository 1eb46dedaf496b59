// The capacity of a pool, from the free space of its nodes. What it uses is in UsageSurvey::pools.
#pragma once
#include <map>

#include "core/api/protocol.hpp"
#include "core/base/redundancy.hpp"
#include "core/ring/ring.hpp"

namespace sd::client {

struct NodeSpace {
  std::uint64_t free = 0, total = 0;           // bytes; `free` is 0 if the node is full
  std::uint64_t reserved = 0, for_guests = 0;  // see NodeStatus; an older node says 0
};
NodeSpace node_space(const NodeReport& node);
using NodeSpaces = std::map<std::uint64_t, NodeSpace>;  // by id, of the nodes that replied

// Bytes. Pools that share nodes also share this space. The quota is not considered.
struct PoolSpace {
  std::uint64_t raw_free = 0, raw_total = 0;
  std::uint64_t writable = 0;  // until the first node refuses writes
  std::uint64_t movable = 0;   // until the first node has only the guests' reserve left
  std::uint64_t capacity = 0;  // what would be writable if the nodes were empty
};
PoolSpace pool_space(const PoolEntry& pool, const NodeSpaces& nodes, Redundancy redundancy);
// Takes from the free space of the nodes what so many bytes of data will need in the pool.
void claim_space(const PoolEntry& pool, NodeSpaces& nodes, Redundancy redundancy, std::uint64_t bytes);
// The nodes that have a share and have replied, with their failure domains as zones.
std::vector<RingNode> ring_nodes(const PoolEntry& pool, const NodeSpaces& nodes);

// The only pool of a cluster whose release does not know PoolList.
PoolEntry default_pool_of(const ClusterReport& cluster);

}  // namespace sd::client
