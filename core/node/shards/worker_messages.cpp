// What a worker hears from other shards and nodes, and what it sends them.
#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/node/shards/worker.hpp"
#include "core/peer/message_log.hpp"

namespace sd {

void Worker::on_messages(Time now, ShardIndex, std::vector<ShardMessage>& batch, Effects& effects) {
  begin(now, effects);
  for (ShardMessage& message : batch) std::visit([this](auto& each) { on(each); }, message.what);
  settle();
}

// --- The control plane

void Worker::on(shard_message::Start& message) {
  vdis_.open(message);
  replica_.emplace(message.self, router_.map.here(), state_, placement_, stores_);
  housekeeping_at_ = now_;
}

void Worker::on(shard_message::Update& message) {
  update_ = message.number;
  asked_current_ = asked_current_ && message.lease.current_as_of == lease_.current_as_of;
  lease_ = message.lease;
  const auto before = std::pair(state_.secure, state_.attachments_version);
  if (const auto& change = message.change) {
    if (change->whole) state_ = *change->whole;
    for (const auto& [index, command] : change->entries)
      command ? static_cast<void>(state_.apply(index, *command)) : state_.skip(index);
    if (change->removed && !SD_BUG(keep_clients_when_removed)) {
      vdis_.on_removed(*fx_);
      vdis_.abandon(*this, 0);
    }
    if (!placement_.is_current(state_)) placement_.follow(state_);
    if (state_.secure && !before.first) close_plain_clients();
  }
  refresh();
  if (message.change) vdis_.on_state();
  vdis_.guests.tick(now_, *fx_);
  // Somebody waits for the result of these.
  summary_due_ = summary_due_ || !vdis_.serving() || vdis_.stopping() || vdis_.nbd.waits() ||
                 state_.attachments_version != before.second;
}

void Worker::on(shard_message::Assignment& message) {
  router_.map.add(message);
  if (message.shard != router_.map.here()) return;
  vdis_.on_state();
  vdis_.guests.sockets().follow_again();
}

void Worker::on(shard_message::Advice& message) {
  used_ = std::move(message.used);
  placement_.set_slow(message.slow);
  vdis_.latency.set_bytes_of_other_shards(message.remote_bytes);
}

void Worker::on(shard_message::HandOver& message) {
  const shard_message::HandOverRefused refused{message.vid};
  if (!vdis_.hand_over(std::move(message), *fx_)) tell_node(refused);
  summary_due_ = true;
}

void Worker::on(shard_message::EmptyCache&) {
  vdis_.empty_cache();
  summary_due_ = true;
}

void Worker::on(shard_message::Stop&) {
  vdis_.stop(*fx_);
  summary_due_ = true;
}

void Worker::suggest(cluster::CommandBody body) { tell_node(shard_message::Propose{std::move(body)}); }

bool Worker::knows_disks(Time since) {
  if (now_ >= lease_.member_until) return false;
  if (since <= lease_.current_as_of) return true;
  if (!std::exchange(asked_current_, true)) tell_node(shard_message::AskCurrent{});
  return false;
}

void Worker::on_use(Vid vid, std::uint64_t known_as) {
  if (reported_.insert(vid).second) tell_node(shard_message::FirstUse{vid, known_as});
}

bool Worker::is_used(const cluster::Vdi& vdi) const { return std::ranges::binary_search(used_, vdi.known_as); }

// --- Streams

void Worker::on(shard_message::Stream& message) {
  const StreamId stream = message->stream;
  router_.outbox.arrived.push_back(message);
  if (auto* client = std::get_if<MovingStream::Client>(&message->what)) {
    streams_.adopt(stream, vdis_.nbd);
    origins_[stream] = client->origin;
    in_handshake_[stream] = now_;
    vdis_.nbd.adopt(now_, *client->connection, *fx_);
    summary_due_ = true;
    return;
  }
  streams_.adopt(stream, links_);
  if (auto* incoming = std::get_if<MovingStream::FromNode>(&message->what))
    links_.adopt(now_, stream, std::move(*incoming), *fx_);
  else
    links_.adopt(now_, stream, std::get<MovingStream::ToNode>(std::move(message->what)), *fx_);
}

void Worker::on(shard_message::Close& message) { links_.close(message.stream, *fx_); }

// --- Requests of the client port and the scrub

void Worker::on(shard_message::Submit& message) {
  IoRequest& io = message.io;
  front::Requester* front = message.of_client ? this : nullptr;
  const front::Ticket ticket{front, 0, message.ticket, io.kind, io.offset, static_cast<std::uint32_t>(io.length)};
  vdis_.submit(ticket, std::move(io));
}

void Worker::on(shard_message::DropThrottled& message) { vdis_.drop_throttled(*this, message.ticket); }

void Worker::on_checked(const front::Ticket& ticket, IoDone&& done) {
  done.ticket = ticket.id;
  tell_node(std::move(done));
}

// --- Peer messages

void Worker::send(NodeId to, peer::Message&& message) {
  if (to == router_.self)
    deliver(to, std::move(message));
  else
    links_.send(now_, to, std::move(message), *fx_);
}

// Another worker may have started before this one. The sender retries.
void Worker::on(shard_message::Inbound& message) {
  if (!vdis_.is_open()) return;
  if (message.for_each)
    vdis_.on_message(message.from, message.message);
  else
    deliver(message.from, std::move(message.message));
}

void Worker::deliver(NodeId from, peer::Message&& message) {
  if (router_.forward(from, message)) return;
  if (auto* reply = std::get_if<peer::ObjectReply>(&message))
    vdis_.on_reply(from, std::move(*reply));
  else if (auto* request = std::get_if<peer::ObjectRequest>(&message); request && Router::is_for_replica(*request))
    serve(from, std::move(*request));
  else
    vdis_.on_message(from, message);
}

// --- The replica

void Worker::send_to_own_replica(peer::ObjectRequest&& request) {
  if (!router_.forward_to_drive(router_.self, request)) serve(router_.self, std::move(request));
}

void Worker::on(shard_message::Request& message) {
  if (replica_) serve(message.from, std::move(message.request));
}

void Worker::serve(NodeId from, peer::ObjectRequest&& request) {
  SD_LOG_MESSAGE(from, router_.self, request);
  if (!replica_->serve(now_, from, request, store_fx_))
    tell_node(shard_message::Request{from, std::move(request), true});
}

void Worker::on(shard_message::Reply& message) {
  if (vdis_.is_open()) on_own_reply(message.to, std::move(message.reply));
}

void Worker::on_own_reply(NodeId to, peer::ObjectReply&& reply) {
  if (to == router_.self)
    vdis_.on_reply(to, std::move(reply));
  else
    links_.send(now_, to, std::move(reply), *fx_);
}

void Worker::on(LoopOrder& message) { stores_.on_order(now_, std::move(message), store_fx_); }

void Worker::on(DirectRules& message) {
  router_.drives = message.drives;
  replica_->on_rules(std::move(message));
}

}  // namespace sd
