// The data plane: moves a node's streams over datagrams (core/datagram), as StreamDriver does over TCP. Used by the
// thread of the loop, in the same way.
#pragma once
#include <boost/asio.hpp>
#include <memory>
#include <vector>

#include "core/datagram/sessions.hpp"
#include "core/node/node.hpp"
#include "runtime/net/packet_port.hpp"

namespace sd::runtime {

class DatagramDriver final : datagram::Sessions::Host {
 public:
  // All references must outlive the driver. `patience`: how long the other end of a session may be silent.
  DatagramDriver(boost::asio::io_context& io, Node& node, Effects& effects, BufferPool& pool,
                 std::shared_ptr<PacketPort> port, Time patience, std::uint64_t random_seed);

  ~DatagramDriver() { port_->flush(); }  // it may hold slices of the pool

  void start();  // packets are taken from now on
  void dial(StreamId id, const Endpoint& to, StreamId key);
  // Others may open sessions with the key of this connection, until it ends.
  void add_key(StreamId connection) { add_key(connection, false); }
  void end_key(StreamId connection) { sessions_.remove_key(connection); }
  // Of streams that are not its own these do nothing.
  void note_output(StreamId id) { sessions_.has_output(id); }
  void note_close(StreamId id) { to_close_.push_back(id); }
  void note_resume(StreamId id) { sessions_.resume(id); }
  // Sends what there is to send, and closes what was noted.
  void flush();

  datagram::Counters counters() const { return sessions_.counters(); }

 private:
  bool takes_plain() const override { return node_.takes_plain(); }
  StreamId accept(const Endpoint& from, StreamId key) override;
  void dialed(StreamId stream, DialResult result, StreamId key) override;
  std::span<std::byte> receive_buffer(StreamId stream) override;
  void received(StreamId stream, std::size_t bytes) override;
  OutQueue* output(StreamId stream) override;
  void closed(StreamId stream) override;
  void send(const Endpoint& to, std::string_view head, std::span<const Slice> slices) override;

  void add_key(StreamId connection, bool opens);
  void prove(StreamId stream, StreamId key);
  void wait_input();
  void arm();

  Node& node_;
  Effects& effects_;
  std::shared_ptr<PacketPort> port_;
  datagram::Sessions sessions_;
  boost::asio::posix::stream_descriptor input_;
  boost::asio::steady_timer timer_;
  Time armed_ = never;
  std::vector<StreamId> to_close_;
};

}  // namespace sd::runtime
