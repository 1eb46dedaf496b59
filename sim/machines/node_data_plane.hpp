// The sessions of one simulated process.
#pragma once
#include <vector>

#include "core/datagram/sessions.hpp"
#include "sim/machines/node_machine.hpp"

namespace sd::sim {

struct NodeMachine::DataPlane final : datagram::Sessions::Host {
  DataPlane(NodeMachine& of, std::uint64_t random_seed);

  bool takes_plain() const override { return machine.node_->takes_plain(); }
  StreamId accept(const Endpoint& from, StreamId key) override;
  void dialed(StreamId stream, DialResult result, StreamId key) override;
  std::span<std::byte> receive_buffer(StreamId stream) override;
  void received(StreamId stream, std::size_t bytes) override;
  OutQueue* output(StreamId stream) override;
  void closed(StreamId stream) override;
  void send(const Endpoint& to, std::string_view head, std::span<const Slice> slices) override;

  void dial(StreamId stream, const Endpoint& to, StreamId key);
  void add_key(StreamId connection, bool opens);
  void prove(StreamId stream, StreamId key);

  NodeMachine& machine;
  datagram::Sessions sessions;
  std::vector<StreamId> to_close, to_resume, ended_keys, failed;
};

}  // namespace sd::sim
