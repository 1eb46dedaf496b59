#include "core/space/pool_space.hpp"

#include <algorithm>

#include "core/cluster/domains.hpp"
#include "core/space/writable_space.hpp"

namespace sd::client {

static std::uint64_t less_or_zero(std::uint64_t bytes, std::uint64_t less) { return bytes - std::min(bytes, less); }

NodeSpace node_space(const NodeReport& node) {
  return {node.full ? 0 : std::min(node.space_free, node.space_total), node.space_total, node.space_reserved,
          node.space_for_guests};
}

std::vector<RingNode> ring_nodes(const PoolEntry& pool, const NodeSpaces& nodes) {
  cluster::DomainNumbers number;
  std::vector<RingNode> ring;
  for (const PoolNode& node : pool.nodes)
    if (nodes.contains(node.id) && node.has_share && node.vnodes > 0)
      ring.push_back({node.id, number(node.domain), node.vnodes});
  return ring;
}

PoolSpace pool_space(const PoolEntry& pool, const NodeSpaces& nodes, Redundancy redundancy) {
  PoolSpace space;
  const std::vector<RingNode> ring = ring_nodes(pool, nodes);
  for (const RingNode& node : ring) {
    space.raw_free += nodes.at(node.id).free;
    space.raw_total += nodes.at(node.id).total;
  }
  const Spread spread(ring, redundancy);
  space.writable = spread.writable([&](NodeId id) { return less_or_zero(nodes.at(id).free, nodes.at(id).reserved); });
  space.movable = spread.writable([&](NodeId id) { return less_or_zero(nodes.at(id).free, nodes.at(id).for_guests); });
  space.capacity = spread.writable([&](NodeId id) { return less_or_zero(nodes.at(id).total, nodes.at(id).reserved); });
  return space;
}

void claim_space(const PoolEntry& pool, NodeSpaces& nodes, Redundancy redundancy, std::uint64_t bytes) {
  const Spread spread(ring_nodes(pool, nodes), redundancy);
  for (auto& [id, node] : nodes) node.free = less_or_zero(node.free, spread.stored_on(id, bytes));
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
