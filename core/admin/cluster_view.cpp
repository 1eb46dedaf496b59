#include "core/admin/cluster_view.hpp"

#include <algorithm>
#include <tuple>

#include "core/cluster/copy_limit.hpp"
#include "core/cluster/degradation.hpp"
#include "core/cluster/domains.hpp"

namespace sd::client {

namespace {

std::string domains_found_text(const cluster::State& state, const cluster::Pool& pool, std::size_t zones) {
  const bool alone = state.pools.size() == 1;
  return ", and " + (alone ? "the cluster" : "pool '" + pool.name + "'") + " has nodes in " + std::to_string(zones) +
         "; " + (alone && pool.domain == zone_domain ? "start nodes in more zones (--zone)" : how_to_add_domain(pool));
}

}  // namespace

std::size_t storing_zones(const cluster::State& state, const cluster::Pool& pool, bool also_down) {
  return count_domains(state.members, pool, [&](const cluster::Member& member) { return member.up || also_down; });
}

std::size_t members_up(const cluster::State& state) {
  return static_cast<std::size_t>(
      std::ranges::count_if(state.members, [](const auto& entry) { return entry.second.up; }));
}

std::size_t nodes_known_up(const ClusterReport& report) {
  return static_cast<std::size_t>(std::ranges::count_if(report.nodes, [&](const NodeEntry& node) {
    return node.up && (report.leader != 0 || std::ranges::count(report.waits_for, node.address) == 0);
  }));
}

std::vector<SdNode> node_list(const cluster::State& state, const NodeStatus& status) {
  std::vector<SdNode> nodes;
  for (const auto& [id, member] : state.members)
    if (member.up)
      nodes.push_back({member.address, member.vnodes, member.zone, id == status.id ? status.space_total : 0, {}});
  return nodes;
}

std::vector<std::string> waits_for(const Backend& backend) {
  std::vector<NodeId> ids = backend.unreachable_voters();
  if (ids.empty()) ids = backend.state().missing();
  std::vector<std::string> addresses;
  for (const NodeId id : ids) {
    const cluster::Member* member = backend.state().member(id);
    addresses.push_back(member ? to_string(member->address) : backend.name_of(id));
  }
  return addresses;
}

std::vector<MissingDrives> missing_drives(const cluster::State& state) {
  std::vector<MissingDrives> all;
  for (const auto& [node, loss] : state.storage_losses) {
    const std::vector<cluster::MissingDrive>& missing = loss.missing.drives;
    if (!state.is_up(node) || missing.empty() || cluster::are_declared_lost(state, node, missing)) continue;
    MissingDrives& of_node = all.emplace_back(MissingDrives{node, {}, loss.drives, loss.writes_through != 0});
    for (const auto& [id, last_used] : missing) of_node.drives.push_back({id, last_used});
  }
  return all;
}

std::string zone_shortage(const cluster::State& state, const cluster::Pool& pool, Redundancy wanted) {
  std::string text;
  for (const cluster::Cause& cause : causes_of_degradation(state, pool, wanted, cluster::Horizon::after_recovery))
    text += (text.empty() ? ". Cause: " : "; ") + cause.text;
  return text;
}

std::string policy_problem(std::uint8_t policy, const cluster::State& state, const cluster::Pool& pool,
                           std::size_t zones) {
  if (!is_coded_policy(policy))
    return "policy " + std::to_string(policy >> 4) + ":" + std::to_string(policy & 15) +
           " is invalid: use 2 to 15 data strips and 1 to 15 parity strips, as in 4:2";
  const Redundancy code = Redundancy::of_policy(policy);
  if (code.size() <= zones) return {};
  return "policy " + to_string(code) + " needs nodes in " + domains_text(pool, code.size()) + ", one for each strip" +
         domains_found_text(state, pool, zones) + ", or use fewer strips" + zone_shortage(state, pool, code);
}

std::string redundancy_problem(std::uint8_t copies, std::uint8_t policy, const cluster::State& state,
                               const cluster::Pool& pool) {
  const std::size_t zones = most_replicas(state, pool, policy);
  if (policy != 0) return policy_problem(policy, state, pool, zones);
  if (copies == 0) return "specify a number of copies or an erasure code";
  if (copies > limits::max_copies) return "at most " + std::to_string(limits::max_copies) + " copies are possible";
  if (copies <= zones) return {};
  return std::to_string(copies) + " copies need nodes in as many " + pool.domain + "s" +
         domains_found_text(state, pool, storing_zones(state, pool, true)) + ", or request fewer with --copies" +
         zone_shortage(state, pool, Redundancy::copies(copies));
}

void sort_by_address(std::vector<NodeEntry>& nodes) {
  std::ranges::sort(nodes, {}, [](const NodeEntry& node) {
    return std::tuple(node.address.size(), node.address, !node.up, node.id);
  });
}

}  // namespace sd::client
