#include "runtime/net/datagram_driver.hpp"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "runtime/os/clock.hpp"
#include "runtime/secure/packet_seal.hpp"

namespace sd::runtime {

namespace asio = boost::asio;

namespace {

datagram::Options session_options(const PacketPort& port, Time patience) {
  datagram::Options o;
  o.datagram = std::clamp(port.largest(), datagram::least_size, datagram::max_size);
  o.window = std::clamp<std::size_t>(port.window(), 64u << 10, 4u << 20);
  o.patience = patience;
  return o;
}

}  // namespace

DatagramDriver::DatagramDriver(asio::io_context& io, Node& node, Effects& effects, BufferPool& pool,
                               std::shared_ptr<PacketPort> port, Time patience, std::uint64_t random_seed)
    : node_(node),
      effects_(effects),
      port_(std::move(port)),
      sessions_(*this, pool, session_options(*port_, patience), random_seed),
      input_(io, ::dup(port_->wait_fd())),
      timer_(io) {}

void DatagramDriver::start() { wait_input(); }

void DatagramDriver::wait_input() {
  input_.async_wait(asio::posix::stream_descriptor::wait_read, [this](boost::system::error_code error) {
    if (error) return;
    port_->receive([this](const Endpoint& from, std::span<const std::byte> datagram) {
      sessions_.on_datagram(steady_now(), from, datagram);
    });
    wait_input();
  });
}

void DatagramDriver::add_key(StreamId connection, bool opens) {
  if (const access::Principal* who = node_.other_end(connection))
    sessions_.add_key(connection, secure::new_packet_seal(who->channel, opens));
}

void DatagramDriver::dial(StreamId id, const Endpoint& to, StreamId key) {
  if (key != 0 && !sessions_.has_key(key)) add_key(key, true);
  if (key != 0 && !sessions_.has_key(key))  // its connection has ended meanwhile
    return node_.on_dialed(steady_now(), id, DialResult::failed, effects_);
  sessions_.dial(steady_now(), id, to, key);
}

void DatagramDriver::flush() {
  sessions_.flush(steady_now());
  for (std::size_t i = 0; i < to_close_.size(); ++i)
    if (sessions_.close(to_close_[i])) node_.on_closed(steady_now(), to_close_[i], effects_);
  to_close_.clear();
  port_->flush();
  arm();
}

// Only a nearer deadline moves the timer, as in the loop.
void DatagramDriver::arm() {
  const Time next = sessions_.next_deadline();
  if (next >= armed_) return;
  armed_ = next;
  const Time now = steady_now();
  timer_.expires_after(std::chrono::nanoseconds(next > now ? next - now : 0));
  timer_.async_wait([this](boost::system::error_code error) {
    if (error) return;
    armed_ = never;
    sessions_.tick(steady_now());
  });
}

// --- What the sessions ask of the node

StreamId DatagramDriver::accept(const Endpoint& from, StreamId key) {
  const StreamId stream = node_.on_accept(steady_now(), Service::peer, effects_, from);
  if (stream != 0) prove(stream, key);
  return stream;
}

void DatagramDriver::prove(StreamId stream, StreamId key) {
  const access::Principal* who = key == 0 ? nullptr : node_.other_end(key);
  if (who) node_.on_secured(steady_now(), stream, access::Principal(*who), effects_);
}

void DatagramDriver::dialed(StreamId stream, DialResult result, StreamId key) {
  if (result == DialResult::connected) prove(stream, key);
  node_.on_dialed(steady_now(), stream, result, effects_);
}

std::span<std::byte> DatagramDriver::receive_buffer(StreamId stream) { return node_.receive_buffer(stream); }

void DatagramDriver::received(StreamId stream, std::size_t bytes) {
  node_.on_received(steady_now(), stream, bytes, effects_);
}

OutQueue* DatagramDriver::output(StreamId stream) { return node_.output(stream); }

void DatagramDriver::closed(StreamId stream) { node_.on_closed(steady_now(), stream, effects_); }

void DatagramDriver::send(const Endpoint& to, std::string_view head, std::span<const Slice> slices) {
  port_->send(to, head, slices);
}

}  // namespace sd::runtime
