// Acts on the latency of replicas: logs the slow ones, keeps reads away from them, and proposes to sideline them.
#include "core/base/sim_bug.hpp"
#include "core/client/slow_findings.hpp"
#include "core/node/node_impl.hpp"

namespace sd {

bool Node::Impl::sidelined() const {
  const cluster::Member* self = control.state().member(identity.id());
  return self && self->sidelined;
}

void Node::Impl::watch_replicas(Time now, Effects& fx) {
  if (drive_trial.running()) drive_trial.tick(now, storage.list());
  if (serving)
    for (auto& command : probations.tick(now, identity.id(), fx.log))
      control.propose_untracked(now, std::move(command));
  const cluster::State& state = control.state();
  const bool link_was_slow = latency.all_remote_slow() != 0;
  if (!latency.tick(now, identity.id(), state, serving)) return;
  if (const Time remote = latency.all_remote_slow(); remote != 0 && !link_was_slow)
    log(fx, LogLine::Level::warning, client::describe_slow_link(state, identity.id(), remote));

  std::vector<NodeId> slow;
  for (const ReplicaLatency& each : latency.replicas()) {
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
  if (!SD_BUG(read_from_slow)) placement.set_slow(std::move(slow));
}

}  // namespace sd
