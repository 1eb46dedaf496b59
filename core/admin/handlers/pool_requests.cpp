#include "core/admin/handlers/pool_requests.hpp"

#include "core/api/internal_vdis.hpp"
#include "core/cluster/degradation.hpp"
#include "core/cluster/domains.hpp"
#include "core/cluster/quota.hpp"

namespace sd::client {

const cluster::Pool* requested_pool(Call& call, const std::string& name) {
  if (!call.usable()) return nullptr;
  const cluster::Pool* pool = cluster::find_pool(call.backend.state(), name);
  if (!pool) call.refuses(cluster::no_such_pool(call.backend.state(), name));
  return pool;
}

void PoolRequests::on(NodeLabelList&) {
  const auto entry = [](NodeId id, const NodeLabels& labels) {
    return NodeLabelEntry{id, labels.name, labels.node_class, labels.location};
  };
  const cluster::State& state = call_.backend.state();
  const NodeStatus status = call_.backend.status();
  NodeLabelReport report{
      state.level >= pools_level, {}, entry(status.id, status.labels.given), status.labels.host_name};
  for (const auto& [id, member] : state.members) report.nodes.push_back(entry(id, member.labels));
  call_.report(report);
}

void PoolRequests::on(PoolList&) {
  const cluster::State& state = call_.backend.state();
  if (!state.formatted && !call_.usable()) return;
  std::map<cluster::PoolId, PoolEntry> entries;
  for (const auto& [id, pool] : state.pools) {
    const Redundancy usual = cluster::default_redundancy(state, pool);
    PoolEntry& entry = entries[id];
    entry = {id, pool.name, pool.node_class, pool.domain, usual.size(), usual.policy(), pool.quota};
    entry.durable_writes = pool.durable_writes;
    for (const auto& [node, member] : state.members)
      if (std::string domain = cluster::domain_of(pool, member); !domain.empty())
        entry.nodes.push_back({node, std::move(domain), member.vnodes, member.up, member.has_share()});
  }
  for (const auto& [id, bytes] : cluster::provisioned_bytes(state)) entries.at(id).provisioned = bytes;
  for (const auto& [id, sums] : state.lookup.pools) {
    entries.at(id).vdis = sums.vdis;
    entries.at(id).snapshots = sums.snapshots;
  }
  for (auto& [id, entry] : entries) entry.degraded = call_.tally().of(id).degraded_now;
  PoolReport report;
  for (auto& [id, entry] : entries) report.pools.push_back(std::move(entry));
  call_.report(report);
}

void PoolRequests::on(PoolSet& request) {
  static_assert(PoolSet::no_quota == cluster::SetPool::no_quota);
  const cluster::SetPool set{request.name,   request.create, request.node_class, request.domain,
                             request.copies, request.policy, request.quota,      request.durable_writes};
  if (!request.dry_run)
    return call_.propose_checked(set, (set.create ? "create pool " : "change pool ") + quoted(set.name));
  if (!call_.usable() || call_.refuses(objection(call_.backend.state(), set))) return;
  call_.report(PoolSetPreview{cluster::moves_data(call_.backend.state(), set)});
}

void PoolRequests::on(PoolDelete& request) {
  call_.propose_checked(cluster::DeletePool{request.name}, "delete pool " + quoted(request.name));
}

}  // namespace sd::client
