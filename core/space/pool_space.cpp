#include "core/space/pool_space.hpp"

#include "core/cluster/domains.hpp"
#include "core/space/writable_space.hpp"

namespace sd::client {

PoolSpace pool_space(const PoolEntry& pool, const NodeSpaces& nodes, Redundancy redundancy) {
  PoolSpace space;
  cluster::DomainNumbers number;
  std::vector<NodeRoom> now, empty;
  for (const PoolNode& node : pool.nodes) {
    const auto found = nodes.find(node.id);
    if (found == nodes.end() || !node.has_share || node.vnodes == 0) continue;
    space.raw_free += found->second.free;
    space.raw_total += found->second.total;
    now.push_back({number(node.domain), node.vnodes, found->second.free});
    empty.push_back({number(node.domain), node.vnodes, found->second.total});
  }
  space.writable = writable_space(now, redundancy);
  space.capacity = writable_space(empty, redundancy);
  return space;
}

PoolEntry default_pool_of(const ClusterReport& cluster) {
  PoolEntry pool{.name = std::string(cluster::default_pool_name),
                 .domain = std::string(zone_domain),
                 .copies = cluster.copies,
                 .policy = cluster.policy,
                 .provisioned = cluster.vdi_bytes,
                 .vdis = cluster.vdis};
  for (const NodeEntry& node : cluster.nodes)
    if (node.vnodes > 0)
      pool.nodes.push_back({node.id, std::to_string(node.zone), node.vnodes, node.up, node.placed && !node.draining});
  return pool;
}

}  // namespace sd::client
