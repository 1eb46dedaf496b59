// A session and its device without a cluster, for tests and the fuzzer. The caller completes the requests.
#pragma once
#include "core/vhost/fake_guest.hpp"
#include "core/vhost/session.hpp"

namespace sd::vhost {

struct FakeNode final : Backend {
  struct Submitted {
    std::uint32_t id = 0;
    IoRequest io;
  };

  FakeNode(FakeGuest& served, Disk disk, BufferPool& buffers)
      : guest(served), pool(buffers), device(std::move(disk), link, *this, buffers) {
    device.set_running(true);
  }
  void submit(std::uint32_t id, IoRequest&& io) override { submitted.push_back({id, std::move(io)}); }
  void report(std::string text) override { problem = std::move(text); }
  std::uint64_t write_position() const override { return position; }

  // Handles messages and kicks until it could sleep.
  void run() {
    for (std::uint32_t q = 0; q < guest.rings.size(); ++q)
      if (std::exchange(guest.rings[q].kicked, false)) device.on_kick(q);
    // A guest can make a request's completion submit the next one.
    for (int turn = 0; result && turn < 200; ++turn) {
      device.poll();
      if (session.waits()) result = session.resume();
      if (result && link.has_input() && !session.waits())
        result = session.on_received(link.receive(session.receive_buffer()));
      else if (device.sleep())
        break;
    }
    device.check_invariants();
  }

  // A read returns the letter r.
  void complete(std::size_t index, Status status = Status::ok) {
    const Submitted done = std::move(submitted.at(index));
    submitted.erase(submitted.begin() + static_cast<std::ptrdiff_t>(index));
    Payload data;
    if (done.io.kind == IoRequest::Kind::read)
      std::memset(data.emplace_back(pool.allocate(done.io.length)).mutable_data(), 'r', done.io.length);
    device.on_done(done.id, status, data);
    run();
  }

  FakeGuest& guest;
  BufferPool& pool;
  FakeLink link;
  Device device;
  Session session{device, link};
  Result<> result;
  std::vector<Submitted> submitted;
  std::string problem;
  std::uint64_t position = 0;
};

}  // namespace sd::vhost
