// The capacity of a pool, from the free space of its nodes. What it uses is in UsageSurvey::pools.
#pragma once
#include <map>

#include "core/api/protocol.hpp"
#include "core/base/redundancy.hpp"

namespace sd::client {

struct NodeSpace {
  std::uint64_t free = 0, total = 0;  // bytes; `free` is 0 if the node is full
};
using NodeSpaces = std::map<std::uint64_t, NodeSpace>;  // by id, of the nodes that replied

// Bytes. Pools that share nodes also share this space. The quota is not considered.
struct PoolSpace {
  std::uint64_t raw_free = 0, raw_total = 0;
  std::uint64_t writable = 0;  // see writable_space
  std::uint64_t capacity = 0;  // what would be writable if the nodes were empty
};
PoolSpace pool_space(const PoolEntry& pool, const NodeSpaces& nodes, Redundancy redundancy);

// The only pool of a cluster whose release does not know PoolList.
PoolEntry default_pool_of(const ClusterReport& cluster);

}  // namespace sd::client
