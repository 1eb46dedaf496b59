#include "core/client/cluster_view.hpp"

#include <algorithm>
#include <set>
#include <tuple>

#include "core/cluster/degradation.hpp"

namespace sd::client {

std::size_t storing_zones(const cluster::State& state, bool also_down) {
  std::set<std::uint32_t> zones;
  for (const auto& [id, member] : state.members)
    if (member.vnodes > 0 && (member.up || also_down)) zones.insert(member.zone);
  return zones.size();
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

std::string zone_shortage(const cluster::State& state, Redundancy wanted) {
  std::string text;
  for (const cluster::Cause& cause : causes_of_degradation(state, wanted, cluster::Horizon::after_recovery))
    text += (text.empty() ? ". Cause: " : "; ") + cause.text;
  return text;
}

std::string policy_problem(std::uint8_t policy, const cluster::State& state, std::size_t zones) {
  if (!is_coded_policy(policy))
    return "policy " + std::to_string(policy >> 4) + ":" + std::to_string(policy & 15) +
           " is invalid: use 2 to 15 data strips and 1 to 15 parity strips, as in 4:2";
  const Redundancy code = Redundancy::of_policy(policy);
  if (code.size() <= zones) return {};
  return "policy " + to_string(code) + " needs nodes in " + std::to_string(code.size()) +
         " zones, one for each strip, and the cluster has nodes in " + std::to_string(zones) +
         "; start nodes in more zones (--zone), or use fewer strips" + zone_shortage(state, code);
}

std::string redundancy_problem(std::uint8_t copies, std::uint8_t policy, const cluster::State& state) {
  const std::size_t zones = storing_zones(state, true);
  if (policy != 0) return policy_problem(policy, state, zones);
  if (copies == 0) return "specify a number of copies or an erasure code";
  if (copies > limits::max_copies) return "at most " + std::to_string(limits::max_copies) + " copies are possible";
  if (copies <= zones) return {};
  return std::to_string(copies) + " copies need nodes in as many zones, and the cluster has nodes in " +
         std::to_string(zones) + "; start nodes in more zones (--zone), or request fewer with --copies" +
         zone_shortage(state, Redundancy::copies(copies));
}

void sort_by_address(std::vector<NodeEntry>& nodes) {
  std::ranges::sort(nodes, {}, [](const NodeEntry& node) {
    return std::tuple(node.address.size(), node.address, !node.up, node.id);
  });
}

}  // namespace sd::client
