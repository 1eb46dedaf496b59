#include "core/admin/handlers/min_copies_requests.hpp"

#include <utility>

#include "core/cluster/min_copies.hpp"
#include "core/cluster/redundancy.hpp"

namespace sd::client {

namespace {

// The entry whose redundancy a floor refers to: during a conversion the new one. For the cluster, a new VDI.
cluster::Vdi floor_subject(const cluster::State& state, const cluster::Vdi* vdi) {
  if (vdi) return final_entry(state, *vdi);
  cluster::Vdi fresh;
  fresh.copies = state.copies;
  fresh.policy = state.policy;
  fresh.min_copies = state.min_copies;
  return fresh;
}

}  // namespace

std::string min_copies_problem(unsigned replicas, Redundancy redundancy) {
  if (replicas == 0 || (replicas >= redundancy.data && replicas <= redundancy.size())) return {};
  return "with " + to_string(redundancy) + ", --min-copies must be between " + std::to_string(redundancy.data) +
         " and " + std::to_string(redundancy.size()) + (redundancy.coded() ? " (it counts strips)" : "");
}

void MinCopiesRequests::on(SetMinCopies& request) {
  const cluster::State& state = call_.backend.state();
  const cluster::Vdi* vdi = request.name.empty() ? nullptr : call_.changeable(request.name);
  if (request.name.empty() ? !call_.usable() : !vdi) return;
  if (state.level < min_copies_level)
    return call_.fail(SdError::no_support,
                      "--min-copies needs format level 4: upgrade all nodes, then run `dog upgrade finalize`");
  const Redundancy redundancy = cluster::requested_redundancy(floor_subject(state, vdi));
  if (const std::string problem = min_copies_problem(request.replicas, redundancy); !problem.empty())
    return call_.fail(SdError::invalid_parms, problem);
  const auto copies = static_cast<std::uint8_t>(request.replicas == 0 ? 0 : request.replicas - redundancy.data + 1);
  Waiting waiting;
  waiting.what = "set --min-copies";
  call_.propose(cluster::SetMinCopies{vdi ? call_.target(*vdi) : cluster::DiskId{}, copies}, std::move(waiting));
}

void MinCopiesRequests::on(GetMinCopies& request) {
  const cluster::State& state = call_.backend.state();
  const cluster::Vdi* vdi = request.name.empty() ? nullptr : call_.live(request.name);
  if (!request.name.empty() && !vdi) return;
  const cluster::Vdi subject = floor_subject(state, vdi);
  const MinCopiesReport report{cluster::min_replicas(state, subject), subject.policy != 0, subject.min_copies != 0};
  call_.report(report);
}

}  // namespace sd::client
