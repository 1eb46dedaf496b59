#include "core/admin/handlers/cluster_requests.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include "core/admin/cluster_view.hpp"
#include "core/base/program_version.hpp"
#include "core/cluster/domains.hpp"
#include "core/cluster/drain.hpp"
#include "core/cluster/lineage.hpp"
#include "core/cluster/name_prefix.hpp"
#include "core/cluster/vdi_name.hpp"
#include "core/health/cluster_check.hpp"
#include "core/health/degraded_report.hpp"
#include "core/health/operation_findings.hpp"
#include "core/health/safety.hpp"

namespace sd::client {

namespace {
// "md" is no layout of its own: every node may have several disks.
constexpr std::string_view store_names[] = {"", "plain", "tree", "md"};
}  // namespace

void ClusterRequests::on(MakeFs& request) {
  const cluster::State& state = call_.backend.state();
  const bool force = call_.own() && (request.flags & format_force) != 0;
  if (state.formatted && !force)
    return call_.fail(SdError::invalid_parms,
                      "the cluster is already formatted; --force formats it again and deletes every VDI");
  if (const std::string why = why_not_format(call_.backend.status()); !why.empty() && !force)
    return call_.fail(SdError::invalid_parms, why + ". --force formats a second cluster");
  if (call_.refuses(cluster::format_objection(state))) return;
  if ((request.flags & static_cast<std::uint16_t>(~format_force)) != 0 || (request.flags != 0 && !call_.own()))
    return call_.unsupported("format flags");
  if (std::ranges::find(store_names, request.store) == std::end(store_names))
    return call_.fail(SdError::no_store, "the store layout must be 'plain' or 'tree'");
  const bool tree = request.store == "tree";
  if (tree && state.level_when_formatted() < tree_level)
    return call_.fail(SdError::no_store, "not all nodes support the store layout 'tree'; see `dog upgrade status`");
  const std::uint8_t copies = request.copies == 0 ? call_.backend.default_copies() : request.copies;
  if (copies > limits::max_copies)
    return call_.fail(SdError::invalid_parms, "at most " + std::to_string(limits::max_copies) + " copies are possible");
  const cluster::Pool all = cluster::all_nodes_by_zone();
  const std::size_t zones = storing_zones(state, all, false);
  if (zones == 0) return call_.fail(SdError::halt, "no storage node is up; start one, or wait until one has joined");
  if (request.copy_policy != 0) {
    const std::string problem = policy_problem(request.copy_policy, state, all, zones);
    if (!problem.empty()) return call_.fail(SdError::invalid_parms, problem);
  } else if (copies > zones)
    return call_.fail(SdError::halt,
                      std::to_string(copies) +
                          " copies need nodes in as many zones; zones with nodes up: " + std::to_string(zones) +
                          "; start nodes in more zones (--zone), or request fewer with --copies" +
                          zone_shortage(state, all, Redundancy::copies(copies)));
  Waiting waiting;
  waiting.what = "format";
  const cluster::Format format{call_.backend.random().next(), copies, force, request.copy_policy, tree};
  call_.propose(format, std::move(waiting));
}

void ClusterRequests::on(ShutdownCluster&) {
  Waiting waiting;
  waiting.what = "shutdown";
  call_.propose(cluster::Shutdown{}, std::move(waiting));
}

void ClusterRequests::on(StatCluster&) {
  using State = ReferenceClusterInfo::State;
  const cluster::State& state = call_.backend.state();
  ReferenceClusterInfo info;
  info.epoch = state.epoch();
  info.nr_copies = state.copies;
  info.copy_policy = state.policy;
  info.status = !state.formatted                   ? State::wait_for_format
                : state.shut_down                  ? State::shutdown
                : waits_for(call_.backend).empty() ? State::ok
                                                   : State::wait_for_join;
  info.default_store = state.tree ? "tree" : "plain";
  info.nodes = node_list(state, call_.backend.status());
  call_.done(Data{encode(info)});
}

void ClusterRequests::on(GetClusterInfo&) {
  StatCluster same;
  on(same);
}

void ClusterRequests::on(GetStoreList&) {
  call_.done(Data{bincode::to_bytes(std::vector<std::string>{"plain", "tree"})});
}

// The store leaves nothing behind that would need it.
void ClusterRequests::on(Cleanup&) { call_.done(Success{}); }

void ClusterRequests::on(ClusterStatus&) {
  const cluster::State& state = call_.backend.state();
  const NodeStatus status = call_.backend.status();
  ClusterReport report;
  report.formatted = state.formatted;
  report.shut_down = state.shut_down;
  report.uuid = state.uuid;
  report.copies = state.copies;
  report.policy = state.policy;
  report.epoch = state.epoch();
  report.clean_epoch = state.epochs.empty() ? 0 : state.epochs.front().epoch;
  report.vdis = static_cast<decltype(report.vdis)>(state.live_disks().size());
  report.vdi_bytes = state.lookup.live_bytes;
  // The system's own VDIs are as large as a VDI can be, and hold little.
  for (const auto& [name, vid] : cluster::names_with_prefix(state.live_disks(), ".")) {
    report.vdis -= cluster::is_reserved_name(name);
    report.vdi_bytes -= state.find(vid)->size;
  }
  report.node = status.id;
  report.leader = status.leader_id;
  report.term = status.term;
  report.serving = status.serving;
  report.trouble = status.trouble;
  const std::vector<NodeId> voters = call_.backend.voters(), awaited = state.missing();
  std::map<NodeId, std::uint32_t> owned;
  if (!state.reservations.empty())
    for (const auto& [name, vid] : state.live_disks()) ++owned[state.find(vid)->owner];
  for (const auto& [id, member] : state.members) {
    report.nodes.push_back({id, starts_of(member.incarnation), to_string(member.address), member.zone, member.vnodes,
                            member.up, id == status.leader_id, member.placed, member.draining, state.is_drained(id),
                            member.witness, std::ranges::binary_search(voters, id),
                            std::ranges::binary_search(awaited, id)});
    NodeEntry& entry = report.nodes.back();
    entry.lacks_drives = member.lacks_drives;
    entry.vote_is_spare = entry.voter && member.draining && is_vote_spare(state, voters, id);
    if (!is_in_maintenance(state, id)) continue;
    entry.maintenance_s = state.clock.seconds_until(state.reservations.at(id).until_ms);
    entry.still_owns = owned[id];
  }
  report.grace_ms = state.grace_ms;
  report.waits_for = waits_for(call_.backend);
  report.recovery_off = state.recovery_off;
  report.starting = status.starting;
  report.missing_drives = missing_drives(state);
  call_.report(report);
}

void ClusterRequests::on(ClusterCheck&) {
  call_.report(
      check_cluster(call_.backend.state(), call_.backend.status(), call_.backend.gone_members(), call_.tally()));
}

void ClusterRequests::on(UpgradeStatus&) {
  const cluster::State& state = call_.backend.state();
  const Levels can = call_.backend.status().levels;
  UpgradeReport report{program_version(), can.oldest, can.newest, state.level, state.possible_level(), {}};
  for (const auto& [id, member] : state.members)
    report.members.push_back({to_string(member.address), member.up, member.newest});
  call_.report(report);
}

// If some are upgraded and others are not, whoever asks believes that all are.
void ClusterRequests::on(UpgradeFinalize&) {
  const cluster::State& state = call_.backend.state();
  const Level possible = state.possible_level();
  std::string behind;
  bool some_can = false;
  for (const auto& [id, member] : state.members) {
    some_can = some_can || member.newest > possible;
    if (member.newest <= state.level) behind += (behind.empty() ? "" : ", ") + node_text(member);
  }
  if (possible == state.level && some_can)
    return call_.fail(SdError::invalid_parms,
                      "all nodes must support the next format level, including those that are down: upgrade " + behind +
                          "; remove a permanently lost node with `dog node drain NODE`");
  Waiting waiting;
  waiting.what = "raise the format level of the cluster to " + std::to_string(possible);
  waiting.without_nodes = "a node that does not support it has just joined; see `dog upgrade status`";
  call_.propose(cluster::RaiseLevel{possible}, std::move(waiting));
}

void ClusterRequests::on(NodeDrain& request) {
  const cluster::Member* member = call_.backend.state().member(request.id);
  if (!member) return call_.fail(SdError::not_found, "no node has this id; see `dog node list`");
  Waiting waiting;
  waiting.what = (request.on ? "drain " : "undrain ") + node_text(*member);
  const cluster::State& state = call_.backend.state();
  if (request.force && call_.refuses(cluster::level_objection(state, operations_level))) return;
  if (const cluster::Pool* pool = shortage_without(state, *member, request.force).pool)
    waiting.without_nodes = domain_shortage_text(state, *pool);
  call_.propose(cluster::Drain{request.id, request.on, request.force}, std::move(waiting));
}

void ClusterRequests::on(GraceTime& request) {
  Waiting waiting;
  waiting.what = "set the grace time";
  call_.propose(cluster::SetGrace{request.milliseconds}, std::move(waiting));
}

void ClusterRequests::on(ClusterAlterCopy& request) {
  if (!call_.usable()) return;
  const cluster::State& state = call_.backend.state();
  const std::string problem =
      request.grows ? ""
                    : redundancy_problem(request.copies, request.policy, state, state.pools.at(cluster::default_pool));
  if (!problem.empty()) return call_.fail(SdError::invalid_parms, problem);
  Waiting waiting;
  waiting.what = "change the default redundancy";
  call_.propose(cluster::AlterDefault{request.copies, request.policy, request.grows}, std::move(waiting));
}

void ClusterRequests::on(AlterClusterCopy& request) {
  ClusterAlterCopy same{request.copies, request.copy_policy};
  on(same);
}

void ClusterRequests::on(RecoverForce& request) {
  if (request.new_configuration) {
    call_.audit("force a new cluster configuration with this node alone");
    if (const std::string why =
            call_.backend.force_new_configuration(std::move(request.survivors), request.were_cut_off);
        !why.empty())
      return call_.fail(SdError::invalid_parms, why);
    return call_.done(Success{});
  }
  if (call_.backend.status().leader_id == 0)
    return call_.fail(SdError::again, "no leader: a majority of the voters cannot be reached");
  Waiting waiting;
  waiting.what = "declare the nodes that are down lost";
  call_.propose(cluster::GiveUp{}, std::move(waiting));
}

void ClusterRequests::on(DeclareLoss& request) {
  const cluster::State& state = call_.backend.state();
  if (call_.backend.status().leader_id == 0)
    return call_.fail(SdError::again, "no leader: a majority of the voters cannot be reached");
  if (state.level < disasters_level)
    return call_.fail(SdError::no_support, "naming what is lost needs format level 6; run `dog upgrade finalize`");
  if (request.nodes.size() > limits::max_members) return call_.fail(SdError::invalid_parms, "too many nodes");
  cluster::DeclareLoss loss{.nodes = std::move(request.nodes), .damaged = request.damaged};
  for (const NodeId id : loss.nodes)
    if (state.is_up(id))
      return call_.fail(SdError::invalid_parms, call_.backend.name_of(id) + " is up; nothing was declared lost");
  for (const MissingDrives& of_node : request.drives) {
    if (!state.member(of_node.node) || of_node.drives.size() > cluster::MissingDrive::max_of_node)
      return call_.fail(SdError::invalid_parms, "no node has these drives; nothing was declared lost");
    std::vector<cluster::MissingDrive>& drives = loss.drives[of_node.node].drives;
    drives.clear();
    for (const auto& [id, last_used] : of_node.drives) drives.push_back({id, last_used});
  }
  Waiting waiting;
  waiting.what = "declare nodes or drives lost";
  call_.propose(std::move(loss), std::move(waiting));
}

}  // namespace sd::client
