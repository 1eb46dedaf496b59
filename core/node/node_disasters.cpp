// The node's part in disasters: the copies of the cluster log on its data drives, and the salvage of a drive.
#include "core/node/node_impl.hpp"

namespace sd {

bool Node::Impl::has_read_log_copies(Time now) {
  if (!identity.has_lost_log()) return true;
  if (!log_copies.read(now, *store, replica_fx.store)) return false;
  if (const auto copy = std::exchange(log_copies.newest(), {})) {
    storage.inherit(copy->header);
    control.inherit(*copy);
  }
  return true;
}

void Node::Impl::write_log_copies(Time now) {
  const cluster::State& state = control.state();
  if (options.disks.empty() && !store->has_data_drives()) return;
  if (phase != Phase::running || state.level < disasters_level || !control.is_member() || !storage.is_checked()) return;
  const raft::Raft& raft = control.raft();
  const control::CopyHeader header{state.applied,
                                   raft.term_at(state.applied),
                                   raft.group(),
                                   state.uuid,
                                   {raft.config().voters.begin(), raft.config().voters.end()},
                                   storage.facts(),
                                   0};
  log_copies.write(now, {raft, header, control.significant_at()}, *store, replica_fx.store);
}

bool Node::Impl::carry_local_answers(Time now) {
  if (replica_fx.local_answers.empty()) return false;
  for (const StoreDone& done : std::exchange(replica_fx.local_answers, {})) {
    if (LogCopies::owns(done))
      log_copies.on_store(now, done, replica_fx.store);
    else if (DriveSalvage* salvage = storage.salvage())
      salvage->on_store(done);
  }
  write_log_copies(now);
  advance_salvage(now);
  return true;
}

void Node::Impl::advance_salvage(Time now) {
  DriveSalvage* salvage = storage.salvage();
  if (!salvage || !serving()) return;
  DriveSalvage::Effects effects = salvage->advance(now, replica_fx.store);
  if (effects.request) on_replica_request(identity.id(), std::move(*effects.request));
  for (cluster::CommandBody& command : effects.proposals) control.propose_untracked(now, std::move(command));
  if (effects.barrier) salvage->on_barrier_proposed(control.propose(now, std::move(*effects.barrier)));
}

}  // namespace sd
