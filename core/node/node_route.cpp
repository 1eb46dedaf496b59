#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/node/node_impl.hpp"

namespace sd {

// First in every call: nothing may be answered on the strength of a lease that ended before `now`.
void Node::Impl::begin(Time now, Effects& fx) {
  now_ = now;
  refresh(now, fx);
}

void Node::Impl::refresh(Time now, Effects& fx) {
  if (!gateway) return;
  const bool may = control.may_serve(now) && (!evacuating() || SD_BUG(serve_while_evacuating));
  if (may == serving) return;
  SD_SOMETIMES(!may && !control.lease().holds(now) && phase == Phase::running, lease_lost);
  serving = may;
  log(fx, may ? LogLine::Level::info : LogLine::Level::warning, may ? "serving" : "not serving: " + trouble_at(now));
  gateway->set_serving(now, may, gateway_fx);
  follow_limits(now);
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
    busy |= carry_replies(now);
    busy |= carry_recovery(now);
    busy |= carry_answers(now, fx);
    busy |= carry_cached(now, fx);
    if (busy) continue;
    store->flush_batch(now, replica_fx.store);
    busy = !replica_fx.store.done.empty();
  }
  hand_out(now, fx);
}

// --- The control plane

void Node::Impl::settle_control(Time now, Effects& fx) {
  const bool changed = control.settle(now);
  take_control_effects(now, fx);
  if (changed) state_changed(now, fx);
  if (std::exchange(control.effects().introduce_anew, false)) peers.introduce_anew(now, fx);
  if (fronts.nbd.waits()) fronts.nbd.tick(now, fx);
  if (changed && phase == Phase::running) fronts.guests.tick(now, fx);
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
  }
  if (std::exchange(seen.secure, state.secure) != state.secure && state.secure) close_plain(fx);
  if (std::exchange(seen.level, state.level) != state.level) peers.turn_away_misfits(fx);
  refresh(now, fx);
  gateway->on_state(now, gateway_fx);
  follow_limits(now);
  fronts.counters.forget_deleted(state);
  if (control.is_member()) storage.check_marks(now, fx);
  replica->on_state(now, control.is_member(), replica_fx);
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

// To members, this one among them.
void Node::Impl::send_object_requests(Time now) {
  const bool member = control.is_member();
  replica_requests += carried.requests.size();
  latency.on_send(now, carried.requests);
  for (auto& [to, request] : carried.requests) {
    if (to == identity.id() && request.is_for_gateway())
      replica_fx.replies.emplace_back(to, gateway->reply_to(request));
    else if (to == identity.id() && request.op == peer::ObjectRequest::Op::lost)
      gateway->on_lost_copy(now, request, gateway_fx);
    else if (to == identity.id())
      replica->on_request(now, to, std::move(request), member, replica_fx);
    else
      outbox.messages.emplace_back(to, std::move(request));
  }
  carried.requests.clear();
  replica->on_store(now, replica_fx);
}

bool Node::Impl::carry_requests(Time now) {
  bool busy = false;
  for (auto* from : {&gateway_fx.volume.requests, &chores->requests()}) {
    if (from->empty()) continue;
    busy = true;
    carried.requests.swap(*from);
    send_object_requests(now);
  }
  for (auto& [to, request] : replica_fx.requests) {
    if (to == identity.id())
      gateway->on_lost_copy(now, request, gateway_fx);
    else
      outbox.messages.emplace_back(to, std::move(request));
  }
  replica_fx.requests.clear();
  return busy;
}

bool Node::Impl::carry_cached(Time now, Effects& fx) {
  if (!cache || !cache->file()) return false;
  CacheFile::Effects& from = cache->file()->effects();
  const bool busy = !from.answers.empty();
  for (CacheFile::Answer& answer : from.answers) gateway->on_cached(now, std::move(answer), gateway_fx);
  for (DiskOp& op : from.disk) fx.disk.push_back(std::move(op));
  for (std::string& text : from.notices) log(fx, LogLine::Level::warning, std::move(text));
  from.answers.clear();
  from.disk.clear();
  from.notices.clear();
  return busy;
}

bool Node::Impl::carry_replies(Time now) {
  const bool busy = !replica_fx.replies.empty();
  carried.replies.swap(replica_fx.replies);
  for (auto& [to, reply] : carried.replies) {
    if (to == identity.id())
      on_reply(now, to, std::move(reply));
    else
      outbox.messages.emplace_back(to, std::move(reply));
  }
  carried.replies.clear();
  for (auto& [to, message] : gateway_fx.messages)
    (std::holds_alternative<peer::ScanReply>(message) ? recovery_fx.messages : outbox.messages)
        .emplace_back(to, std::move(message));
  gateway_fx.messages.clear();
  return busy;
}

bool Node::Impl::carry_answers(Time now, Effects& fx) {
  for (const Oid oid : gateway_fx.volume.unreadable)
    if (const cluster::NoteDamage note{oid.value}; has_effect(control.state(), note))
      gateway_fx.proposals.push_back(note);
  gateway_fx.volume.unreadable.clear();
  const bool busy = !gateway_fx.done.empty() || !gateway_fx.proposals.empty() || !control.outcomes().empty();
  carried.done.swap(gateway_fx.done);
  for (IoDone& done : carried.done) {
    const bool whole = shares->on_done(now, done, qos_fx);
    if (!qos_fx.pieces.empty()) carry_qos(now);
    if (whole) fronts.on_done(now, std::move(done), fx);
  }
  carried.done.clear();
  carried.commands.swap(gateway_fx.proposals);
  for (auto& body : carried.commands) control.propose_untracked(now, std::move(body));
  carried.commands.clear();
  carried.outcomes.swap(control.outcomes());
  for (const auto& [number, result] : carried.outcomes) fronts.clients.on_proposed(number, result, fx);
  carried.outcomes.clear();
  return busy;
}

// What is for the driver.
void Node::Impl::hand_out(Time now, Effects& fx) {
  for (auto* disk : {&replica_fx.store.disk, &control.effects().raft.disk}) {
    for (auto& op : *disk) fx.disk.push_back(std::move(op));
    disk->clear();
  }
  for (auto* notices : {&replica_fx.store.notices, &gateway_fx.volume.notices}) {
    for (auto& text : *notices) log(fx, LogLine::Level::warning, std::move(text));
    notices->clear();
  }
  if (control.has_log()) identity.note_log(pool, fx.disk);
  identity.note_level(control.state().level, pool, fx.disk);
  const std::uint64_t space_left = store->space_left();
  replica->set_full(space_left < options.reserve_bytes);
  replica->set_nearly_full(space_left < storage.keep_free());
  peers.flush_outbox(now, fx);
  advance_stop(now);
  if (storage.end_step(phase >= Phase::running, fx)) due.housekeeping = std::min(due.housekeeping, now);
  for (LoopOrder& order : store->orders()) fx.orders.push_back(std::move(order));
  store->orders().clear();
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
  } else if (auto* lease = std::get_if<peer::LeaseRequest>(&message)) {
    control.on_lease_request(now, node, std::move(*lease));
  } else if (auto* grant = std::get_if<peer::LeaseGrant>(&message)) {
    control.on_lease_grant(now, node, *grant);
  } else if (auto* proposal = std::get_if<peer::Propose>(&message)) {
    control.on_propose(now, node, std::move(*proposal));
  } else if (auto* request = std::get_if<peer::ObjectRequest>(&message)) {
    if (phase < Phase::running) return;
    if (request->op == peer::ObjectRequest::Op::lost)
      gateway->on_lost_copy(now, *request, gateway_fx);
    else if (request->is_for_gateway())
      replica_fx.replies.emplace_back(node, gateway->reply_to(*request));
    else
      replica->on_request(now, node, std::move(*request), control.is_member(), replica_fx);
  } else if (auto* reply = std::get_if<peer::ObjectReply>(&message)) {
    on_reply(now, node, std::move(*reply));
  } else if (auto* forwarded = std::get_if<peer::GatewayRequest>(&message)) {
    if (phase == Phase::running) gateway->on_request(now, node, std::move(*forwarded), gateway_fx);
  } else if (auto* answered = std::get_if<peer::GatewayReply>(&message)) {
    gateway->on_reply(now, node, std::move(*answered), gateway_fx);
  } else if (auto* in_use = std::get_if<peer::VdisInUse>(&message)) {
    on_vdis_in_use(now, node, *in_use, fx);
  } else if (auto* trial = std::get_if<peer::TrialRequest>(&message)) {
    if (phase == Phase::running && control.state().level >= sideline_level)
      drive_trial.on_request(now, node, std::move(*trial), storage.list(), replica_fx.store.disk);
  } else if (auto* timed = std::get_if<peer::TrialReply>(&message)) {
    probations.on_reply(now, node, *timed);
  } else if (auto* known = std::get_if<peer::KnownIncarnation>(&message)) {
    if (known->to == identity.id()) peers.on_known_incarnation(now, known->incarnation, from.address, fx);
  } else if (!gateway->on_retry_message(now, node, message, gateway_fx) && !on_recovery_message(now, node, message)) {
    on_qos_message(now, node, message);
    carry_qos(now);
  }
}

void Node::Impl::on_reply(Time now, NodeId from, peer::ObjectReply&& reply) {
  using peer::Asker;
  switch (reply.asker) {
    case Asker::owner:
      latency.on_reply(now, from, reply);
      return gateway->on_object_reply(now, from, std::move(reply), gateway_fx);
    case Asker::member: return replica->on_reply(now, from, std::move(reply), replica_fx);
    case Asker::collector:
    case Asker::purge:
    case Asker::scrub:
      if (const auto oid = chores->found_unreadable(from, reply)) gateway_fx.volume.unreadable.push_back(*oid);
      if (auto check = chores->on_reply(now, from, std::move(reply)))
        fronts.submit({nullptr, 0, 0, check->kind, check->offset, 1}, std::move(*check));
      return;
    case Asker::stop:
      if (from == identity.id()) phase = Phase::stopped;
      return;
  }
}

}  // namespace sd
