#include "core/admin/handlers/sideline_requests.hpp"

#include <algorithm>

namespace sd::client {

void SidelineRequests::on(SlowNodes&) {
  const cluster::State& state = call_.backend.state();
  const std::vector<ReplicaLatency> replicas = call_.backend.status().replicas;
  SlowNodeReport report{state.may_sideline(), {}};
  for (const auto& [id, member] : state.members) {
    const auto measured = std::ranges::find(replicas, id, &ReplicaLatency::id);
    const bool slow = member.sidelined ? member.probation.cause != cluster::Probation::Cause::flapping
                                       : measured != replicas.end() && measured->slow;
    const bool flapping = cluster::is_flapping(member);
    if (slow || flapping) report.nodes.push_back({id, slow, flapping, member.sidelined});
  }
  call_.report(report);
}

void SidelineRequests::on(ClusterSideline& request) {
  propose(cluster::SwitchSidelining{request.enabled}, request.enabled ? "enable sidelining" : "disable sidelining");
}

void SidelineRequests::on(NodeReadmit& request) {
  const cluster::Member* member = call_.backend.state().member(request.id);
  if (!member) return call_.fail(SdError::not_found, "no node has this id; see `dog node list`");
  propose(cluster::EndProbation{request.id, 0}, "readmit " + to_string(member->address));
}

void SidelineRequests::propose(cluster::CommandBody command, std::string what) {
  if (!call_.usable()) return;
  if (call_.backend.state().level < sideline_level)
    return call_.fail(SdError::no_support,
                      "no node is sidelined at this format level; upgrade all nodes and run `dog upgrade finalize`");
  Waiting waiting;
  waiting.what = std::move(what);
  call_.propose(std::move(command), std::move(waiting));
}

}  // namespace sd::client
