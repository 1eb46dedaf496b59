// The space and the failure domains of each pool, for the page and the metrics.
#pragma once
#include <map>
#include <string>
#include <vector>

#include "core/services/monitor/look.hpp"
#include "core/space/pool_space.hpp"

namespace sd::monitor {

struct PoolStatus {
  const client::PoolEntry& entry;  // in the look
  client::PoolSpace space;         // of the nodes that replied, with the pool's redundancy
  std::size_t nodes_counted = 0;   // those that replied
  std::size_t domains = 0;
  std::size_t domains_up = 0;  // with a node that replies and has a share

  bool space_known() const { return nodes_counted > 0 || entry.nodes.empty(); }
};

// Empty if the pools are unknown.
std::vector<PoolStatus> pool_statuses(const Look& look);

// Bytes of allocated data without redundancy, by the pool's name. A pool is absent if its figure is unknown.
using PoolUsage = std::map<std::string, std::uint64_t>;
PoolUsage pool_usage(const Look& look);

}  // namespace sd::monitor
