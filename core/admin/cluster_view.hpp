// What several answers say about the members of the cluster.
#pragma once
#include <string>
#include <vector>

#include "core/admin/backend.hpp"
#include "core/api/protocol.hpp"

namespace sd::client {

// Why no disk can have this erasure code, with so many zones to keep strips in; empty if one can.
std::string policy_problem(std::uint8_t policy, const cluster::State& state, const cluster::Pool& pool,
                           std::size_t zones);
// Likewise of so many copies, if `policy` is 0, with the zones of all storage nodes.
std::string redundancy_problem(std::uint8_t copies, std::uint8_t policy, const cluster::State& state,
                               const cluster::Pool& pool);
// To be appended to a refusal for lack of zones: the cause, as a further sentence.
std::string zone_shortage(const cluster::State& state, const cluster::Pool& pool, Redundancy wanted);
// Zones with members that store data: those that are up, or all.
std::size_t storing_zones(const cluster::State& state, const cluster::Pool& pool, bool also_down);
std::size_t members_up(const cluster::State& state);
// Without a majority the member list is stale, so voters that the asked node cannot reach do not count.
std::size_t nodes_known_up(const ClusterReport& report);
// Those that are up, as the reference names them. Only the asked node's space is known.
std::vector<SdNode> node_list(const cluster::State& state, const NodeStatus& status);
// Addresses of those without whom the cluster, or some of its data, cannot go on.
std::vector<std::string> waits_for(const Backend& backend);
std::vector<MissingDrives> missing_drives(const cluster::State& state);
// For people: 10.0.0.9 before 10.0.0.10. Of those that had an address one after the other, the one that is up is first.
void sort_by_address(std::vector<NodeEntry>& nodes);

}  // namespace sd::client
