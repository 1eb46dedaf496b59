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

bool is_count(unsigned replicas) { return replicas != 0 && replicas != cluster::auto_min_copies; }

}  // namespace

std::string min_copies_level_problem(unsigned replicas, Level level) {
  const bool is_auto = replicas == cluster::auto_min_copies;
  const Level needed = is_auto ? auto_min_copies_level : min_copies_level;
  if (level >= needed) return {};
  return (is_auto ? "--min-copies auto needs format level " : "--min-copies needs format level ") +
         std::to_string(needed) + ": upgrade all nodes, then run `dog upgrade finalize`";
}

std::string min_copies_problem(unsigned replicas, Redundancy redundancy) {
  if (!is_count(replicas) || (replicas >= redundancy.data && replicas <= redundancy.size())) return {};
  return "with " + to_string(redundancy) + ", --min-copies must be between " + std::to_string(redundancy.data) +
         " and " + std::to_string(redundancy.size()) + (redundancy.coded() ? " (it counts strips)" : "");
}

void MinCopiesRequests::on(SetMinCopies& request) {
  const cluster::State& state = call_.backend.state();
  const cluster::Vdi* vdi = request.name.empty() ? nullptr : call_.changeable(request.name);
  if (request.name.empty() ? !call_.usable() : !vdi) return;
  if (const std::string problem = min_copies_level_problem(request.replicas, state.level); !problem.empty())
    return call_.fail(SdError::no_support, problem);
  const Redundancy redundancy = cluster::requested_redundancy(floor_subject(state, vdi));
  if (const std::string problem = min_copies_problem(request.replicas, redundancy); !problem.empty())
    return call_.fail(SdError::invalid_parms, problem);
  const auto copies =
      static_cast<std::uint8_t>(request.replicas - (is_count(request.replicas) ? redundancy.data - 1 : 0));
  Waiting waiting;
  waiting.what = "set --min-copies";
  call_.propose(cluster::SetMinCopies{vdi ? call_.target(*vdi) : cluster::DiskId{}, copies}, std::move(waiting));
}

void MinCopiesRequests::on(GetMinCopies& request) {
  const cluster::State& state = call_.backend.state();
  const cluster::Vdi* vdi = request.name.empty() ? nullptr : call_.live(request.name);
  if (!request.name.empty() && !vdi) return;
  const cluster::Vdi subject = floor_subject(state, vdi);
  call_.report(MinCopiesReport{min_replicas(state, subject), subject.policy != 0, subject.min_copies != 0,
                               min_copies_setting(state, subject) == cluster::auto_min_copies,
                               leaves_no_spare(state, subject, storage_domains(state, subject.pool))});
}

}  // namespace sd::client
