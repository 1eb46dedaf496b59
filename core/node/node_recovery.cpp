// Connects the leader's recovery::Coordinator to the replicas, the owners and the log.
#include "core/node/node_impl.hpp"

namespace sd {

void Node::Impl::direct_recovery(Time now) {
  const raft::Raft& raft = control.raft();
  if (!raft.is_leader() || raft.term() != coordinator_term) coordinator.reset();
  if (!raft.is_leader() || !serving()) return;
  coordinator_term = raft.term();
  if (!coordinator)
    coordinator.emplace(control.state(), placement,
                        recovery::Limits{options.limits.scan_copies, options.limits.history_periods},
                        raft.term() << 40);
  coordinator->tick(now, recovery_fx);
}

void Node::Impl::on_recovery_message(Time now, NodeId from, peer::Message& message) {
  if (auto* digest = std::get_if<peer::DigestRequest>(&message)) {
    replica->on_digest_request(now, from, std::move(*digest), serves_owners(), replica_fx);
  } else if (const auto* digested = std::get_if<peer::DigestReply>(&message)) {
    if (coordinator) coordinator->on_digest(now, from, *digested, recovery_fx);
  } else if (const auto* scanned = std::get_if<peer::ScanReply>(&message)) {
    if (coordinator) coordinator->on_scan(now, from, *scanned, recovery_fx);
  }
}

bool Node::Impl::carry_recovery(Time now) {
  if (replica_fx.digests.empty() && recovery_fx.messages.empty() && recovery_fx.marks.empty()) return false;
  for (auto& [to, reply] : std::exchange(replica_fx.digests, {}))
    recovery_fx.messages.emplace_back(to, std::move(reply));
  for (auto& [to, message] : std::exchange(recovery_fx.messages, {})) send(to, std::move(message));
  for (cluster::MarkRangesClean& mark : std::exchange(recovery_fx.marks, {}))
    control.propose_untracked(now, std::move(mark));
  return true;
}

}  // namespace sd
