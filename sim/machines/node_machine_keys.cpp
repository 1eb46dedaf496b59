// What a driver with keys does between the network and a node, as runtime/node/stream_driver.cpp does it.
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

void NodeMachine::secure(StreamId stream, FakeChannel::Side side) {
  const bool dialled = side == FakeChannel::Side::client;
  const std::uint64_t nonce = std::uint64_t{id_ + 1} << 32 | ++nonce_;
  secured_.emplace(stream, Secured{FakeChannel(keys_, side, nonce, world_.pool), dialled});
  if (dialled) world_.network.send(id_, stream);
}

void NodeMachine::go_on_secure(StreamId stream) {
  if (!shake_hands(stream, secured_.at(stream).channel)) return;
  // A step of the node may end it, or the stream.
  while (node_ && secured_.contains(stream)) {
    const ShardIndex index = shard_of(stream);
    const auto buffer = shard(index).receive_buffer(stream);
    if (buffer.empty()) return;
    FakeChannel& channel = secured_.at(stream).channel;
    const std::size_t n = channel.read(buffer);
    if (n == 0 && channel.state() == FakeChannel::State::failed) {
      world_.network.close(id_, stream);
      return closed(stream);
    }
    if (n == 0) return;
    after_call(8, shard(index).on_received(local(now()), stream, n, effects_), index);
  }
}

// False: it is not open, or the stream is gone.
bool NodeMachine::shake_hands(StreamId stream, FakeChannel& channel) {
  using State = FakeChannel::State;
  if (channel.state() != State::shaking) return true;
  const State state = channel.advance();
  if (!channel.output().empty()) world_.network.send(id_, stream);
  if (state == State::shaking) return false;
  if (state == State::failed) {
    world_.trace(name_, "stream " + std::to_string(stream) + ": the other end is not believed, or does not believe");
    world_.network.close(id_, stream);
    closed(stream);
    return false;
  }
  node_->on_secured(local(now()), stream, channel.other_end(), effects_);
  if (std::exchange(secured_.at(stream).dialled, false))
    node_->on_dialed(local(now()), stream, DialResult::connected, effects_);
  after_step(7);
  return node_ && secured_.contains(stream);
}

}  // namespace sd::sim
