// Connects the control plane and the replica to the node's other shards.
#include "core/node/node_impl.hpp"

namespace sd {

// Directly after each change of the state, so that no other message to a worker is ahead of it.
void Node::Impl::publish(Time now) {
  if (!workers.any()) return;
  control::Effects& from = control.effects();
  std::shared_ptr<shard_message::StateChange> change;
  if (from.replaced || !from.applied.empty()) {
    change = std::make_shared<shard_message::StateChange>();
    change->removed = from.removed;
    if (std::exchange(from.replaced, false))
      change->whole = control.state();
    else
      change->entries.swap(from.applied);
    from.applied.clear();
  }
  if (current_wanted > current_as_of) knows_disks(current_wanted);
  const Time until = control.lease().until();
  const bool serves = may_serve(now);
  const bool member = serves || (control.running() && control.is_member());
  workers.publish({serves ? until : 0, member ? until : 0, current_as_of}, std::move(change));
}

void Node::Impl::advise_workers(const ShardCounts& all) {
  vdis.latency.set_bytes_of_other_shards(all.remote_bytes - vdis.latency.remote_bytes());
  for (ShardIndex shard = 1; const ShardSummary& each : workers.summaries())
    router.outbox.send(shard++, shard_message::Advice{owner_policy->used(), placement.of(cluster::default_pool).slow(),
                                                      all.remote_bytes - each.counts.remote_bytes});
}

void Node::Impl::propose_for(ShardIndex shard, cluster::CommandBody body) {
  if (const auto* pass = body.get_if<cluster::PassBarrier>()) {
    const std::uint64_t index = workers.on_barrier(shard, pass->index);
    if (index < pass->index) return;  // the last shard to get there proposes it
  }
  control.propose_untracked(now_, std::move(body));
}

void Node::Impl::submit(std::uint64_t ticket, IoRequest&& io) {
  const cluster::Vdi* vdi = control.state().disk(io.vid, io.created_index);
  if (const ShardIndex shard = vdi ? router.map.shard_of(*vdi) : 0; shard != 0)
    return router.outbox.send(shard, shard_message::Submit{ticket, ticket != 0, std::move(io)});
  const front::Ticket own{ticket != 0 ? &fronts.clients : nullptr, 0, ticket, io.kind, io.offset,
                          static_cast<std::uint32_t>(io.length)};
  vdis.submit(own, std::move(io));
}

ShardCounts Node::Impl::counts() const {
  ShardCounts all = vdis.counts();
  for (const ShardSummary& each : workers.summaries()) {
    all += each.counts;
    all.frees_space = all.frees_space || each.applied < control.state().applied;  // it may have got work since
  }
  std::erase_if(all.replicas, [&](const ReplicaLatency& each) { return !control.state().member(each.id); });
  return all;
}

void Node::Impl::each_clients(const std::function<void(const ShardClients&)>& visit) const {
  visit(vdis.clients());
  for (const ShardSummary& each : workers.summaries()) visit(each.clients);
}

void Node::Impl::on_worker_message(ShardIndex from, shard_message::Any& message, Effects& fx) {
  namespace m = shard_message;
  using std::get_if;
  if (auto* request = get_if<m::Request>(&message)) {
    if (request->passed) workers.on_passed_request(from);
    on_replica_request(request->from, std::move(request->request));
  } else if (auto* reply = get_if<m::Reply>(&message)) {
    on_own_reply(reply->to, std::move(reply->reply));
  } else if (auto* report = get_if<LoopReport>(&message)) {
    store->on_report(std::move(*report), replica_fx.store);
  } else if (auto* inbound = get_if<m::Inbound>(&message)) {
    peer::Hello sender;
    sender.node = inbound->from;
    on_message(now_, sender, std::move(inbound->message), fx);
  } else if (auto* outbound = get_if<m::Outbound>(&message)) {
    outbox.messages.emplace_back(outbound->to, std::move(outbound->message));
  } else if (auto* done = get_if<IoDone>(&message)) {
    const front::Ticket ticket{.id = done->ticket};
    ticket.id == 0 ? chores->on_compared(*done) : fronts.clients.on_io(now_, ticket, std::move(*done), fx);
  } else if (const auto* summary = get_if<m::Summary>(&message)) {
    workers.on_summary(from, std::move(**summary), control.state());
  } else if (const auto* direct = get_if<DirectReport>(&message)) {
    replica->on_direct_report(now_, *direct, replica_fx);
  } else if (auto* proposal = get_if<m::Propose>(&message)) {
    propose_for(from, std::move(proposal->body));
  } else if (const auto* use = get_if<m::FirstUse>(&message)) {
    on_use(use->vid, use->known_as);
  } else if (const auto* refused = get_if<m::HandOverRefused>(&message)) {
    owner_policy->on_refused(refused->vid);
  } else if (const auto* link = get_if<m::AskLink>(&message)) {
    peers.dial_for(from, link->to, fx);
  } else if (const auto* closed = get_if<m::Closed>(&message)) {
    on_closed(now_, closed->stream, &peers, fx);
  } else if (const auto* moving = get_if<m::Stream>(&message)) {
    const StreamId stream = router.outbox.arrived.emplace_back(*moving)->stream;
    streams.adopt(stream, vdis.nbd);
    vdis.nbd.adopt(now_, *std::get<MovingStream::Client>((*moving)->what).connection, fx);
    if (vdis.nbd.principal_of(stream).role != access::Role::unknown) proved.insert(stream);
  } else {
    SD_ASSERT(std::holds_alternative<m::AskCurrent>(message), "the other messages are for workers");
    if (current_wanted <= current_as_of) current_wanted = now_;  // if that is too early for a worker, it asks again
  }
}

ShardOutbox& Node::outbox() { return impl_->router.outbox; }

void Node::on_messages(Time now, ShardIndex from, std::vector<ShardMessage>& batch, Effects& effects) {
  if (stopped()) return;
  impl_->begin(now, effects);
  for (ShardMessage& message : batch) impl_->on_worker_message(from, message.what, effects);
  impl_->settle(now, effects);
}

}  // namespace sd
