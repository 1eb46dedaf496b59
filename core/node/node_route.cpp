#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/node/node_impl.hpp"
#include "core/peer/message_log.hpp"

namespace sd {

// First in every call: nothing may be answered on the strength of a lease that ended before `now`.
void Node::Impl::begin(Time now, Effects& fx) {
  now_ = now;
  vdis.set_time(now);
  refresh(now, fx);
}

bool Node::Impl::may_serve(Time now) const {
  return control.may_serve(now) && !quits_serving && (!evacuating() || SD_BUG(serve_while_evacuating));
}

void Node::Impl::refresh(Time now, Effects& fx) {
  if (!vdis.is_open()) return;
  const bool may = may_serve(now);
  if (may == serving()) return;
  SD_SOMETIMES(!may && !control.lease().holds(now) && phase == Phase::running, lease_lost);
  log(fx, may ? LogLine::Level::info : LogLine::Level::warning, may ? "serving" : "not serving: " + trouble_at(now));
  vdis.set_serving(may);
}

// Carries effects from machine to machine until nothing is left to carry.
void Node::Impl::settle(Time now, Effects& fx) {
  if (phase < Phase::opening || !store) return;
  for (bool busy = true; busy;) {
    settle_control(now, fx);
    storage.follow_opening(now);
    maybe_run(now);
    refresh(now, fx);
    replica->on_store(now, replica_fx);
    busy = carry_requests(now);
    busy |= carry_replies();
    busy |= carry_local_answers(now);
    busy |= vdis.carry_messages();
    busy |= carry_recovery(now);
    busy |= vdis.carry_answers(fx);
    busy |= carry_outcomes(fx);
    busy |= vdis.carry_cached(fx);
    if (busy) continue;
    store->flush_batch(now, replica_fx.store);
    busy = !replica_fx.store.done.empty();
  }
  hand_out(now, fx);
}

// --- The control plane

void Node::Impl::settle_control(Time now, Effects& fx) {
  const bool changed = control.settle(now);
  if (workers.any()) publish(now);
  take_control_effects(now, fx);
  if (changed) state_changed(now, fx);
  if (vdis.nbd.waits()) vdis.resolve_clients(fx);
  if (changed && phase == Phase::running) vdis.guests.tick(now, fx);
  if (fronts.clients.waits()) fronts.clients.tick(now, fx);
}

void Node::Impl::take_control_effects(Time now, Effects& fx) {
  control::Effects& from = control.effects();
  for (LogLine& line : from.log) fx.log.push_back(std::move(line));
  from.log.clear();
  if (std::exchange(from.hurry, false)) due.housekeeping = std::min(due.housekeeping, now);
  if (std::exchange(from.removed, false)) fronts.on_removed(now, fx);
  if (!from.fatal.empty()) fail(std::exchange(from.fatal, {}), fx);
}

void Node::Impl::state_changed(Time now, Effects& fx) {
  const cluster::State& state = control.state();
  if (!placement.is_current(state)) {
    placement.follow(state);
    if (state.epoch() != seen.epoch) {
      seen.epoch = state.epoch();
      std::string text = "epoch " + std::to_string(seen.epoch) + ":";
      for (const auto& m : state.epochs.back().members)
        text += " " + to_string(state.member(m.id)->address) +
                (m.up                            ? ""
                 : state.member(m.id)->sidelined ? " (sidelined)"
                                                 : " (down)");
      log(fx, LogLine::Level::info, std::move(text));
    }
    peers.turn_away_old_disks(now);
    peers.check_shard_links(fx);
  }
  if (std::exchange(seen.secure, state.secure) != state.secure && state.secure) close_plain(fx);
  if (std::exchange(seen.level, state.level) != state.level) peers.turn_away_misfits(fx);
  refresh(now, fx);
  vdis.on_state();
  if (control.is_member()) storage.check_marks(now, fx);
  storage.follow_declarations();
  write_log_copies(now);
  replica->on_state(now, serves_owners(), replica_fx);
  control.on_state_seen();
}

// The cluster takes nothing without a key from now on.
void Node::Impl::close_plain(Effects& fx) {
  if (!options.security.has_keys)
    return fail(
        "this cluster requires authentication, and this node has no keys: start it with --cluster-key or "
        "--tls-certificates",
        fx);
  std::size_t closed = 0;
  streams.each([&](StreamId stream) {
    if (proved.contains(stream)) return;
    fx.close.push_back(stream);
    ++closed;
  });
  log(fx, LogLine::Level::info,
      "the cluster now requires authentication; " + std::to_string(closed) + " connections without a key were closed");
}

// --- Requests for objects, and what comes of them

void Node::Impl::send(NodeId to, peer::Message&& message) {
  if (to == identity.id())
    deliver(to, std::move(message));
  else
    outbox.messages.emplace_back(to, std::move(message));
}

void Node::Impl::send_to_own_replica(peer::ObjectRequest&& request) {
  if (!router.forward_to_drive(identity.id(), request)) on_replica_request(identity.id(), std::move(request));
}

void Node::Impl::on_replica_request(NodeId from, peer::ObjectRequest&& request) {
  SD_LOG_MESSAGE(from, identity.id(), request);
  if (request.op == peer::ObjectRequest::Op::remove && from != identity.id()) return;  // each node purges by itself
  if (phase >= Phase::running) replica->on_request(now_, from, std::move(request), serves_owners(), replica_fx);
}

bool Node::Impl::carry_requests(Time now) {
  bool busy = vdis.carry_requests();
  if (!chores->requests().empty()) busy |= vdis.send_all(chores->requests());
  if (busy) replica->on_store(now, replica_fx);
  if (replica_fx.requests.empty()) return busy;
  for (auto& [to, request] : std::exchange(replica_fx.requests, {})) send(to, std::move(request));
  return true;
}

bool Node::Impl::carry_replies() {
  if (replica_fx.replies.empty()) return false;
  carried.replies.swap(replica_fx.replies);
  for (auto& [to, reply] : carried.replies) {
    if (phase >= Phase::flushing && reply.asker == peer::Asker::owner && reply.status == Status::ok)
      last_flush = LastFlush::outrun;
    if (!router.forward_reply(to, reply)) on_own_reply(to, std::move(reply));
  }
  carried.replies.clear();
  return true;
}

void Node::Impl::on_own_reply(NodeId to, peer::ObjectReply&& reply) {
  if (to == identity.id())
    on_reply(now_, to, std::move(reply));
  else
    outbox.messages.emplace_back(to, std::move(reply));
}

bool Node::Impl::carry_outcomes(Effects& fx) {
  if (control.outcomes().empty()) return false;
  carried.outcomes.swap(control.outcomes());
  for (const auto& [number, result] : carried.outcomes) {
    fronts.clients.on_proposed(number, result, fx);
    if (DriveSalvage* salvage = storage.salvage()) salvage->on_outcome(number, result.status);
  }
  carried.outcomes.clear();
  return true;
}

// What is for the driver.
void Node::Impl::hand_out(Time now, Effects& fx) {
  for (auto* disk : {&replica_fx.store.disk, &control.effects().raft.disk}) {
    for (auto& op : *disk) fx.disk.push_back(std::move(op));
    disk->clear();
  }
  for (auto& text : replica_fx.store.notices) log(fx, LogLine::Level::warning, std::move(text));
  replica_fx.store.notices.clear();
  if (control.has_log()) identity.note_log(pool, fx.disk);
  identity.note_level(control.state().level, pool, fx.disk);
  if (control.lease().holds(now_)) identity.note_admitted(pool, fx.disk);
  const std::uint64_t space_left = store->space_left();
  replica->set_full(space_left < options.reserve_bytes);
  replica->set_reserve_low(space_left < options.reserve_bytes / 2);
  replica->set_nearly_full(space_left < storage.keep_free());
  peers.follow_group(now, fx);
  peers.flush_outbox(now, fx);
  advance_stop(now);
  if (storage.end_step(phase >= Phase::running, fx)) due.housekeeping = std::min(due.housekeeping, now);
  for (LoopOrder& order : store->orders()) {
    const ShardIndex shard = order.loop;
    router.outbox.send(shard, std::move(order));
  }
  store->orders().clear();
  if (workers.any()) workers.publish_rules(*replica, phase >= Phase::running && serves_owners(), replica_fx.fences);
  replica_fx.fences.clear();
  if (!peers.fatal().empty()) fail(peers.fatal(), fx);
  if (control.raft().corrupt()) fail("the cluster log cannot be used: " + control.raft().reason(), fx);
  if (store->failed())
    fail("the drive that holds the journal or the objects has failed; this node stops so that the others can take over",
         fx);
}

// --- Messages

void Node::Impl::on_message(Time now, const peer::Hello& from, peer::Message&& message, StreamEffects& fx) {
  if (phase < Phase::opening || phase == Phase::stopped) return;
  const NodeId node = from.node;
  if (auto* frame = std::get_if<peer::RaftFrame>(&message)) {
    control.on_raft(now, node, *frame);
  } else if (auto* join = std::get_if<peer::JoinRequest>(&message)) {
    // One asks for itself, or says that it passes something on.
    if (join->id == node || join->relayed) control.on_join_request(now, std::move(*join));
  } else if (auto* lost = std::get_if<peer::LogLost>(&message)) {
    control.on_log_lost(now, node, *lost);
  } else if (auto* written_off = std::get_if<peer::LogWrittenOff>(&message)) {
    control.on_log_written_off(now, *written_off);
  } else if (auto* refusal = std::get_if<peer::NotAMember>(&message)) {
    control.on_not_a_member(*refusal);
  } else if (auto* replaced = std::get_if<peer::LogReplaced>(&message)) {
    control.on_log_replaced(now, from, *replaced);
  } else if (auto* lease = std::get_if<peer::LeaseRequest>(&message)) {
    control.on_lease_request(now, node, std::move(*lease));
  } else if (auto* grant = std::get_if<peer::LeaseGrant>(&message)) {
    control.on_lease_grant(now, node, *grant);
  } else if (auto* proposal = std::get_if<peer::Propose>(&message)) {
    control.on_propose(now, node, std::move(*proposal));
  } else if (auto* in_use = std::get_if<peer::VdisInUse>(&message)) {
    on_vdis_in_use(now, node, *in_use, fx);
  } else if (auto* trial = std::get_if<peer::TrialRequest>(&message)) {
    if (phase == Phase::running && control.state().level >= sideline_level)
      drive_trial.on_request(now, node, std::move(*trial), storage.list(), replica_fx.store.disk);
  } else if (auto* timed = std::get_if<peer::TrialReply>(&message)) {
    probations.on_reply(now, node, *timed);
  } else if (auto* known = std::get_if<peer::KnownIncarnation>(&message)) {
    if (known->to == identity.id()) peers.on_known_incarnation(now, known->incarnation, from.address, fx);
  } else {
    deliver(node, std::move(message));
  }
}

// What this node may also send to itself.
void Node::Impl::deliver(NodeId from, peer::Message&& message) {
  if (phase < Phase::running || router.forward(from, message)) return;
  if (auto* reply = std::get_if<peer::ObjectReply>(&message))
    on_reply(now_, from, std::move(*reply));
  else if (auto* request = std::get_if<peer::ObjectRequest>(&message); request && Router::is_for_replica(*request))
    on_replica_request(from, std::move(*request));
  else if (!vdis.on_message(from, message))
    on_recovery_message(now_, from, message);
}

void Node::Impl::on_reply(Time now, NodeId from, peer::ObjectReply&& reply) {
  using peer::Asker;
  if (reply.asker != Asker::owner) SD_LOG_MESSAGE(from, identity.id(), reply);
  switch (reply.asker) {
    case Asker::owner: return vdis.on_reply(from, std::move(reply));
    case Asker::member: return replica->on_reply(now, from, std::move(reply), replica_fx);
    case Asker::collector:
    case Asker::purge:
    case Asker::scrub:
      if (const auto oid = chores->found_unreadable(from, reply)) vdis.on_unreadable(*oid);
      if (auto check = chores->on_reply(now, from, std::move(reply))) submit(0, std::move(*check));
      return;
    case Asker::salvage:
      if (DriveSalvage* salvage = storage.salvage()) salvage->on_reply(reply);
      return advance_salvage(now);
    case Asker::stop:
      if (from != identity.id()) return;
      phase = Phase::stopped;
      if (reply.status == Status::ok && last_flush == LastFlush::none) last_flush = LastFlush::complete;
      return;
  }
}

}  // namespace sd
