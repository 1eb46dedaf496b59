#include "core/node/shards/shard_links.hpp"

namespace sd {

void ShardLinks::adopt(Time, StreamId stream, MovingStream::FromNode&& link, StreamEffects& fx) {
  link.receiver.use_pool(pool_);
  deliver_all(stream, incoming_.emplace(stream, std::move(link)).first->second, fx);
}

void ShardLinks::adopt(Time now, StreamId stream, MovingStream::ToNode&& link, StreamEffects& fx) {
  Outgoing& made = outgoing_.try_emplace(stream, *this, stream, std::move(link)).first->second;
  made.queue.keep_up(now, {});
  made.queue.on_dialed(now, {}, stream, DialResult::connected);
  peers_[made.to.node].link = &made;
  fx.output.push_back(stream);
}

void ShardLinks::send(Time now, NodeId to, peer::Message&& message, StreamEffects& fx) {
  if (peer::is_about_objects(message)) {
    Peer& node = peers_[to];
    if (node.link) {
      if (fx.output.empty() || fx.output.back() != node.link->stream) fx.output.push_back(node.link->stream);
      return node.link->queue.send(now, {}, message);
    }
    if (now >= node.ask_at) {
      node.ask_at = now + options_.lease / 3;
      outbox_.send(0, shard_message::AskLink{to});
    }
  }
  outbox_.send(0, shard_message::Outbound{to, std::move(message)});
}

bool ShardLinks::forget(StreamId stream) {
  const auto at = outgoing_.find(stream);
  if (at == outgoing_.end()) return incoming_.erase(stream) > 0;
  peers_[at->second.to.node].link = nullptr;
  outgoing_.erase(at);
  return true;
}

void ShardLinks::close(StreamId stream, StreamEffects& fx) {
  if (forget(stream)) fx.close.push_back(stream);
}

void ShardLinks::drop_stuck(Time now, StreamEffects& fx) {
  for (auto& [id, node] : peers_) {
    if (!node.link) continue;
    node.link->queue.drop_stuck(now);
    if (!node.link->queue.up({})) close(node.link->stream, fx);
  }
  std::erase_if(peers_, [&](const auto& each) { return !each.second.link && now >= each.second.ask_at; });
}

std::span<std::byte> ShardLinks::receive_buffer(StreamId stream) {
  const auto at = incoming_.find(stream);
  return at == incoming_.end() ? ignored_ : at->second.receiver.buffer();
}

bool ShardLinks::on_received(Time, StreamId stream, std::size_t bytes, StreamEffects& fx) {
  const auto at = incoming_.find(stream);
  if (at == incoming_.end()) return false;
  at->second.receiver.received(bytes);
  return deliver_all(stream, at->second, fx);
}

bool ShardLinks::deliver_all(StreamId stream, MovingStream::FromNode& link, StreamEffects& fx) {
  bool any = false;
  while (auto message = link.receiver.next()) {
    any = true;
    if (peer::is_about_objects(*message)) deliver_(link.node, std::move(*message));
  }
  if (!link.receiver.error()) return any;
  fx.log.push_back({LogLine::Level::warning, "a peer connection from node " + id_text(link.node) +
                                                 " sent invalid data (" +
                                                 std::string(peer::to_string(*link.receiver.error())) + "); closed"});
  close(stream, fx);
  return true;
}

OutQueue* ShardLinks::output(StreamId stream) {
  const auto at = outgoing_.find(stream);
  return at == outgoing_.end() ? nullptr : at->second.queue.output({}, stream);
}

}  // namespace sd
