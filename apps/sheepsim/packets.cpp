#include "packets.hpp"

#include <fmt/format.h>

#include <ctime>

#include "core/datagram/sessions.hpp"

namespace sd::sim {

namespace {

constexpr StreamId stream = 1;

struct End final : datagram::Sessions::Host {
  End(BufferPool& pool, std::uint8_t number, std::size_t size)
      : address(Endpoint::v4(10, 0, 0, number, 7002)), queue(pool), sessions(*this, pool, {.datagram = size}, number) {}

  bool takes_plain() const override { return true; }
  StreamId accept(const Endpoint&, StreamId) override { return stream; }
  void dialed(StreamId, DialResult result, StreamId) override { up = result == DialResult::connected; }
  std::span<std::byte> receive_buffer(StreamId) override { return buffer; }
  void received(StreamId, std::size_t bytes) override { arrived += bytes; }
  OutQueue* output(StreamId) override { return &queue; }
  void closed(StreamId) override { up = false; }
  void send(const Endpoint&, std::string_view head, std::span<const Slice> slices) override {
    if (sent == packets.size()) packets.emplace_back();
    std::string& packet = packets[sent++].assign(head);
    for (const Slice& slice : slices) packet += slice.text();
  }

  void speak_to(End& other, Time now) {
    sessions.tick(now);
    sessions.flush(now);
    for (const std::string& packet : std::span(packets).first(std::exchange(sent, 0)))
      other.sessions.on_datagram(now, address, std::as_bytes(std::span(packet)));
  }

  Endpoint address;
  OutQueue queue;
  datagram::Sessions sessions;
  std::vector<std::byte> buffer = std::vector<std::byte>(64u << 10);
  std::vector<std::string> packets;  // the first `sent` are on their way
  std::size_t sent = 0;
  std::uint64_t arrived = 0;
  bool up = false;
};

}  // namespace

int measure_packets() {
  for (const std::size_t size : {1452u, 8952u}) {
    BufferPool pool;
    End sender(pool, 1, size), receiver(pool, 2, size);
    const Slice data = pool.zeros(128u << 10);
    sender.sessions.dial(seconds(1), stream, receiver.address);
    const std::clock_t began = std::clock();
    for (Time now = seconds(1); now < seconds(2); now += microseconds(50)) {
      if (sender.up && sender.queue.size() < data.size()) {
        sender.queue.append(data);
        sender.sessions.has_output(stream);
      }
      sender.speak_to(receiver, now);
      receiver.speak_to(sender, now);
    }
    const double taken = static_cast<double>(std::clock() - began) / CLOCKS_PER_SEC;
    fmt::print("{} bytes: {:.0f} packets/s, {:.0f} MB/s\n", size,
               static_cast<double>(receiver.sessions.counters().received) / taken,
               static_cast<double>(receiver.arrived) / 1e6 / taken);
    if (!sender.up) return 1;
  }
  return 0;
}

}  // namespace sd::sim
