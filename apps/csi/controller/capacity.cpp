#include "apps/csi/controller/capacity.hpp"

#include <future>
#include <set>

#include "core/cluster/min_copies.hpp"
#include "core/space/pool_space.hpp"
#include "runtime/os/clock.hpp"

namespace sd::csi {

namespace {

client::NodeSpaces spaces_in(Session& session, const client::PoolEntry& pool) {
  std::vector<std::future<runtime::ClusterResult<client::NodeReport>>> replies;
  for (const auto& node : session.report<client::ClusterReport>(client::ClusterStatus{}).nodes) {
    const auto stores = [&](const client::PoolNode& each) { return each.id == node.id && each.up && each.has_share; };
    const auto ask = [&session, node] {
      return session.client_of(node).report<client::NodeReport>(client::NodeDetail{});
    };
    if (std::ranges::any_of(pool.nodes, stores)) replies.push_back(std::async(std::launch::async, ask));
  }
  client::NodeSpaces spaces;
  for (auto& reply : replies)
    if (const auto node = reply.get()) spaces[node->id] = client::node_space(*node);
  return spaces;
}

bool has_full_node(const client::NodeSpaces& spaces) {
  return std::ranges::any_of(
      spaces, [](const auto& each) { return each.second.total != 0 && each.second.free <= each.second.reserved; });
}

std::uint64_t quota_left(const client::PoolEntry& pool) {
  return pool.quota == 0 ? INT64_MAX : pool.quota - std::min(pool.quota, pool.provisioned);
}

}  // namespace

client::PoolEntry pool_named(Session& session, const std::string& name) {
  for (auto& pool : session.report<client::PoolReport>(client::PoolList{}).pools)
    if (pool.name == name) return std::move(pool);
  refuse(Code::INVALID_ARGUMENT, "there is no pool '{}'; choose one of `dog pool list`, or create it", name);
}

void expect_to_fit(const client::PoolEntry& pool, const Parameters& wanted, std::uint64_t size) {
  const Redundancy redundancy = wanted.redundancy.value_or(redundancy_of(pool.copies, pool.policy));
  const bool is_count = wanted.min_copies != 0 && wanted.min_copies != cluster::auto_min_copies;
  if (is_count && (wanted.min_copies < redundancy.data || wanted.min_copies > redundancy.size()))
    refuse(Code::INVALID_ARGUMENT, "with {}, the parameter min-copies must be between {} and {}", to_string(redundancy),
           redundancy.data, redundancy.size());
  std::set<std::string> domains;
  for (const client::PoolNode& node : pool.nodes) domains.insert(node.domain);
  if (wanted.redundancy && redundancy.size() > domains.size())
    refuse(Code::RESOURCE_EXHAUSTED,
           "the volume needs nodes in {} {}s, but pool '{}' has {}; add nodes, or use a StorageClass with fewer copies "
           "or strips",
           redundancy.size(), pool.domain, pool.name, domains.size());
  if (size > quota_left(pool))
    refuse(Code::RESOURCE_EXHAUSTED,
           "the quota of pool '{}' has {} bytes left; request less, or raise it with `dog pool set`", pool.name,
           quota_left(pool));
}

v1::CapacityResponse get_capacity(const ClusterAccess& cluster, const v1::CapacityRequest& request) {
  const Parameters wanted = read_parameters(request.parameters());
  if (unsupported_among(request.volume_capabilities())) return {};
  Session session(cluster);
  const client::PoolEntry pool = pool_named(session, wanted.pool);
  const client::NodeSpaces spaces = spaces_in(session, pool);
  const Redundancy redundancy = wanted.redundancy.value_or(redundancy_of(pool.copies, pool.policy));
  const std::uint64_t allowed = quota_left(pool);
  v1::CapacityResponse reply;
  reply.set_available_capacity(std::min(allowed, client::pool_space(pool, spaces, redundancy).writable));
  // Volumes are thin, so one may be larger than the free space.
  reply.mutable_maximum_volume_size()->set_value(
      has_full_node(spaces) ? 0 : std::min<std::uint64_t>(allowed, limits::max_vdi_size));
  return reply;
}

void SpaceCheck::expect_space(Session& session, const std::string& pool) {
  const std::lock_guard lock(mutex_);
  std::erase_if(good_until_, [](const auto& each) { return each.second <= runtime::steady_now(); });
  if (good_until_.contains(pool)) return;
  if (has_full_node(spaces_in(session, pool_named(session, pool))))
    refuse(Code::RESOURCE_EXHAUSTED, "pool '{}' is full; delete data or add drives, and see `dog cluster df`", pool);
  good_until_[pool] = runtime::steady_now() + seconds(5);
}

}  // namespace sd::csi
