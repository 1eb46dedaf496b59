// A worker's own connections to and from other nodes. Shard 0 makes them, does their handshakes, and has them closed
// when it no longer trusts or reaches that node (peers_shards.cpp). Without one, messages go through shard 0.
#pragma once
#include <functional>

#include "core/node/shards/router.hpp"
#include "core/peer/links.hpp"

namespace sd {

class ShardLinks final : public StreamHandler {
 public:
  using Deliver = std::function<void(NodeId from, peer::Message&& message)>;
  ShardLinks(const NodeOptions& options, const cluster::State& state, BufferPool& pool, ShardOutbox& outbox,
             Deliver deliver)
      : options_(options), state_(state), pool_(pool), outbox_(outbox), deliver_(std::move(deliver)) {}

  void adopt(Time now, StreamId stream, MovingStream::FromNode&& link, StreamEffects& fx);
  void adopt(Time now, StreamId stream, MovingStream::ToNode&& link, StreamEffects& fx);
  void send(Time now, NodeId to, peer::Message&& message, StreamEffects& fx);
  void close(StreamId stream, StreamEffects& fx);
  void drop_stuck(Time now, StreamEffects& fx);

  void open(StreamId, StreamEffects&) override {}
  std::span<std::byte> receive_buffer(StreamId stream) override;
  bool on_received(Time now, StreamId stream, std::size_t bytes, StreamEffects& fx) override;
  OutQueue* output(StreamId stream) override;
  void on_drained(Time, StreamId, StreamEffects&) override {}
  Introduction introduction(StreamId) const override { return Introduction::done; }
  void on_closed(Time, StreamId stream, StreamEffects&) override { forget(stream); }

 private:
  // Links with a single address, whose connection exists already.
  struct Outgoing final : Links::Transport {
    Outgoing(ShardLinks& links, StreamId id, MovingStream::ToNode&& link)
        : owner(links),
          stream(id),
          to(std::move(link)),
          queue(links.pool_, *this, links.options_.send_ahead, links.options_.lease) {}
    StreamId dial(const Endpoint&) override { return stream; }
    void close(StreamId) override {}  // see drop_stuck
    void has_output(StreamId) override {}
    void hello(StreamId, Incarnation, std::string& out) const override { out += to.handshake; }
    Level level() const override { return owner.state_.level; }
    void log(std::string) override {}

    ShardLinks& owner;
    StreamId stream;
    MovingStream::ToNode to;
    Links queue;
  };
  struct Peer {
    Outgoing* link = nullptr;
    Time ask_at = 0;
  };

  bool deliver_all(StreamId stream, MovingStream::FromNode& link, StreamEffects& fx);
  bool forget(StreamId stream);

  const NodeOptions& options_;
  const cluster::State& state_;
  BufferPool& pool_;
  ShardOutbox& outbox_;
  Deliver deliver_;
  std::map<StreamId, MovingStream::FromNode> incoming_;
  std::map<StreamId, Outgoing> outgoing_;
  std::map<NodeId, Peer> peers_;
  std::array<std::byte, 64> ignored_{};  // an outgoing connection is read only to notice its end
};

}  // namespace sd
