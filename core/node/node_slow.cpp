// Acts on the latency of replicas: logs the slow ones, keeps reads away from them, and proposes to sideline them.
#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/health/slow_findings.hpp"
#include "core/node/node_impl.hpp"

namespace sd {

bool Node::Impl::sidelined() const {
  const cluster::Member* self = control.state().member(identity.id());
  return self && self->sidelined;
}

bool Node::Impl::evacuating() const { return evacuation.id != 0 && evacuation.epoch == control.state().epoch(); }

// If the link between two owners fails, one of them is sidelined, and its own writes still wait for the other. It
// cannot finish them, so a handover is impossible. A third node, which reaches both, takes all its VDIs.
void Node::Impl::evacuate_if_stalled(Time now, const std::vector<ReplicaLatency>& replicas, Effects& fx) {
  if (!evacuating()) {
    if (!sidelined() || SD_BUG(never_evacuate)) return;
    const auto stalled = std::ranges::find(replicas, true, &ReplicaLatency::delays_writes);
    const auto target = std::ranges::find(replicas, false, &ReplicaLatency::slow);
    if (stalled == replicas.end() || target == replicas.end()) return;
    const cluster::Evacuate command{identity.id(), control.state().epoch(), target->id};
    if (!cluster::may_commit(control.state(), command)) return;
    log(fx, LogLine::Level::warning,
        "moving all VDIs to " + control.name_of(target->id) + ": this node is sidelined, and its writes wait for " +
            control.name_of(stalled->id));
    SD_SOMETIMES(true, owner_evacuates);
    evacuation = command;
    vdis.latency.forget();
    refresh(now, fx);
  }
  if (!workers.may_serve(now)) control.propose_untracked(now, evacuation);
}

void Node::Impl::watch_replicas(Time now, Effects& fx) {
  if (drive_trial.running()) drive_trial.tick(now, storage.list());
  if (serving())
    for (auto& command : probations.tick(now, identity.id(), fx.log))
      control.propose_untracked(now, std::move(command));
  const cluster::State& state = control.state();
  const bool log_is_full = control.raft().lacks_space() && control.is_current(now, asked_to_be_sidelined_at);
  if ((replica->take_refused_marker() || log_is_full) && cluster::leaves_when_full(state, identity.id())) {
    control.propose_untracked(
        now, cluster::Sideline{identity.id(), state.epoch(), identity.id(), cluster::Probation::Cause::slow_drive});
    asked_to_be_sidelined_at = now;
  }
  if (!vdis.latency.tick(now, identity.id(), state, serving())) return;
  const ShardCounts all = counts();
  if (const Time remote = all.all_remote_slow; !std::exchange(link_is_slow, remote != 0) && remote != 0)
    log(fx, LogLine::Level::warning, client::describe_slow_link(state, identity.id(), remote));

  std::vector<NodeId> slow;
  for (const ReplicaLatency& each : all.replicas) {
    const cluster::Member& member = *state.member(each.id);
    const bool known = placement.is_slow(each.id);
    if (!each.slow) {
      if (known) log(fx, LogLine::Level::info, "node " + to_string(member.address) + " is no longer slow");
      continue;
    }
    slow.push_back(each.id);
    if (!known) log(fx, LogLine::Level::warning, client::describe_slow(state, identity.id(), each));
    // The measurements of a sidelined node are suspect: its own link may be the cause.
    if (each.delays_writes && state.may_sideline() && !sidelined() && cluster::can_spare(state, member))
      control.propose_untracked(now, cluster::Sideline{each.id, state.epoch(), identity.id()});
  }
  if (!SD_BUG(read_from_slow)) placement.set_slow(slow);
  advise_workers(all);
  evacuate_if_stalled(now, all.replicas, fx);
}

}  // namespace sd
