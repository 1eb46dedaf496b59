// The free space and the quotas of pools. The nodes are asked in the background, so that one that hangs delays no
// takeover.
#include <algorithm>

#include "runtime/services/driver/node_cluster.hpp"

namespace sd::services {

namespace {
constexpr int survey_timeout_ms = 1000;
constexpr Time survey_wait = milliseconds(200), survey_poll = milliseconds(2),
               survey_pause_per_node = milliseconds(100);
constexpr std::uint64_t node_reserve = 64u << 20;  // of an older node, which does not report it

std::optional<std::uint64_t> limit_in(const client::PoolEntry& pool, std::uint64_t charged) {
  if (pool.quota == 0) return std::nullopt;
  return pool.quota - std::min(pool.quota, pool.provisioned - std::min(pool.provisioned, charged));
}
}  // namespace

void NodeCluster::survey_space(Fiber& fiber) {
  const auto status = ask<client::ClusterReport>(fiber, [](runtime::ClusterClient& node) {
    return node.report<client::ClusterReport>(client::ClusterStatus{}, reconnect);
  });
  if (!status) return;
  client::NodeSpaces found;
  for (const client::NodeEntry& node : status->nodes) {
    const auto address = runtime::split_address(node.address, {});
    if (!address || !node.up || node.vnodes == 0 || node.draining || env_.stopping()) continue;
    const auto report = ask<client::NodeReport>(fiber, [&, keys = survey_.keys()](runtime::ClusterClient&) {
      runtime::ClusterClient other({.nodes = {*address},
                                    .connect_timeout_ms = survey_timeout_ms,
                                    .reply_timeout_ms = survey_timeout_ms,
                                    .keys = keys,
                                    .check_release = false});
      return other.report<client::NodeReport>(client::NodeDetail{});
    });
    if (report && report->space_total > 0) {
      client::NodeSpace& space = found[node.id] = client::node_space(*report);
      if (space.reserved == 0) space.reserved = node_reserve;
    } else if (const auto known = survey_.nodes.find(node.id); known != survey_.nodes.end()) {
      found.insert(*known);
    }
  }
  survey_.nodes = std::move(found);
}

// A total of 0 means that the space is not known.
Cluster::Result<std::vector<Cluster::Space>> NodeCluster::space(Fiber& fiber, const std::vector<std::string>& vdis) {
  if (env_.now() >= survey_.due) {
    survey_.due = never;
    env_.spawn([this](Fiber& own) {
      survey_space(own);
      survey_.due = env_.now() + survey_.nodes.size() * survey_pause_per_node;
    });
  }
  for (const Time end = env_.now() + survey_wait; survey_.due == never && env_.now() < end;)
    if (!env_.sleep(fiber, survey_poll)) break;
  const auto report = pool_report(fiber);
  if (!report) return std::unexpected(report.error());
  std::vector<Space> spaces;
  std::map<std::tuple<std::uint8_t, std::uint8_t, std::uint8_t>, client::PoolSpace> known;  // each costs a ring
  for (const std::string& name : vdis) {
    const auto vdi = find_vdi(fiber, name);
    if (!vdi) return std::unexpected(vdi.error());
    const auto details = details_of(fiber, name);
    if (!details) return std::unexpected(details.error());
    const auto pool = std::ranges::find(report->pools, details->pool, &client::PoolEntry::name);
    if (pool == report->pools.end()) return std::unexpected(Failure{.text = "the pools have changed"});
    const auto [found, is_new] = known.try_emplace({pool->id, vdi->copies, vdi->policy});
    if (is_new) found->second = client::pool_space(*pool, survey_.nodes, redundancy_of(vdi->copies, vdi->policy));
    spaces.push_back({found->second.capacity, found->second.writable, limit_in(*pool, details->charged)});
  }
  return spaces;
}

Cluster::Result<client::PoolReport> NodeCluster::pool_report(Fiber& fiber) {
  return ask<client::PoolReport>(fiber, [](runtime::ClusterClient& node) {
    return node.report<client::PoolReport>(client::PoolList{}, reconnect);
  });
}

Cluster::Result<std::vector<std::string>> NodeCluster::pools(Fiber& fiber) {
  const auto report = pool_report(fiber);
  if (!report) return std::unexpected(report.error());
  std::vector<std::string> names;
  for (const client::PoolEntry& pool : report->pools) names.push_back(pool.name);
  return names;
}

Cluster::Result<Cluster::Allowance> NodeCluster::allowance(Fiber& fiber, const std::string& vdi) {
  const auto details = details_of(fiber, vdi);
  if (!details) return std::unexpected(details.error());
  const auto report = pool_report(fiber);
  if (!report) return std::unexpected(report.error());
  const auto pool = std::ranges::find(report->pools, details->pool, &client::PoolEntry::name);
  if (pool == report->pools.end()) return std::unexpected(Failure{.text = "the pools have changed"});
  return Allowance{details->charged, limit_in(*pool, details->charged)};
}

Cluster::Result<void> NodeCluster::charge(Fiber& fiber, const std::string& vdi, std::uint64_t bytes, bool force) {
  return command(fiber, client::VdiSet{vdi, {.charge = cluster::Charge{bytes, force}}});
}

}  // namespace sd::services
