// A host, a client and a fixture for the tests of NbdFront.
#pragma once
#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>

#include "core/front/nbd_front.hpp"
#include "core/nbd/client.hpp"
#include "core/volume/object_map.hpp"

namespace sd::front::nbd_front_test {

class FakeHost final : public Host {
 public:
  const cluster::State& state() const override { return state_; }
  bool knows_disks(Time) override { return knows; }
  bool may_stall(const cluster::Vdi& vdi) override { return vdi.name == stalled; }
  std::uint64_t submit(const Ticket& ticket, IoRequest&& io) override {
    requests.emplace_back(ticket, std::move(io));
    return requests.size();
  }
  void abandon(const Requester&, StreamId stream) override { abandoned.push_back(stream); }
  cluster::DiskLock holder(StreamId stream) const override { return {9, 1, stream, 0}; }
  void suggest(cluster::CommandBody body) override { apply(std::move(body)); }

  void apply(cluster::CommandBody body) { state_.apply(state_.applied + 1, {9, 1, 0, std::move(body)}); }
  void create(const std::string& name) {
    cluster::CreateVdi create;
    create.name = name;
    create.size = 64u << 20;
    apply(create);
  }

  void give_keys() {
    for (auto& [id, member] : state_.members) member.has_keys = true;
  }

  bool knows = true;
  std::string stalled;
  std::vector<std::pair<Ticket, IoRequest>> requests;
  std::vector<StreamId> abandoned;

 private:
  cluster::State state_;
};

// A client on a stream of the front.
class Peer {
 public:
  // `who` is known before anything is said, as on a Unix socket.
  Peer(NbdFront& front, BufferPool& pool, StreamId stream, const std::string& name, const access::Principal& who = {},
       bool wait_for_space = false)
      : front_(front), stream_(stream), client({.export_name = name, .wait_for_space = wait_for_space}, pool) {
    front_.open(stream_, fx_);
    if (who.role != access::Role::unknown) front_.on_secured(0, stream_, who, fx_);
    carry(0);
  }
  // Until nothing is left to be carried.
  void carry(Time now) {
    for (bool moved = true; moved;) {
      moved = carry(
          *front_.output(stream_), [&] { return client.receive_buffer(); },
          [&](std::size_t n) { client.on_received(n, done); });
      moved |= carry(
          const_cast<OutQueue&>(client.output()), [&] { return front_.receive_buffer(stream_); },
          [&](std::size_t n) { front_.on_received(now, stream_, n, fx_); });
    }
  }

 private:
  static bool carry(OutQueue& from, auto&& buffer, auto&& received) {
    bool moved = false;
    while (!from.empty()) {
      const auto to = buffer();
      if (to.empty()) break;
      std::size_t n = 0;
      from.peek(1, [&](std::span<const std::byte> bytes) {
        n = std::min(bytes.size(), to.size());
        std::memcpy(to.data(), bytes.data(), n);
      });
      from.consume(n);
      received(n);
      moved = true;
    }
    return moved;
  }

  NbdFront& front_;
  StreamId stream_;
  StreamEffects fx_;

 public:
  nbd::Client client;
  nbd::ClientEffects done;
};

class NbdFrontTest : public ::testing::Test {
 protected:
  NbdFrontTest() {
    cluster::Member member;
    member.id = 9;
    member.incarnation = 1;
    member.address = Endpoint::v4(10, 0, 0, 1, 7000);
    member.vnodes = 128;
    host_.apply(cluster::Join{member});
    host_.apply(cluster::Format{1, 1, true});
    host_.create("a");
  }
  void answer(std::size_t request, Payload payload = {}, Status status = Status::ok) {
    IoDone done;
    done.status = status;
    done.ticket = request + 1;
    done.payload = std::move(payload);
    front_.on_io(0, host_.requests[request].first, std::move(done), fx_);
  }
  // Bytes to and from stream 1.
  void say(std::string bytes) {
    while (!bytes.empty()) {
      const auto to = front_.receive_buffer(1);
      ASSERT_FALSE(to.empty());
      const std::size_t n = std::min(to.size(), bytes.size());
      std::memcpy(to.data(), bytes.data(), n);
      front_.on_received(0, 1, n, fx_);
      bytes.erase(0, n);
    }
  }
  std::string heard() {
    std::string out;
    OutQueue& queue = *front_.output(1);
    queue.peek(SIZE_MAX,
               [&](std::span<const std::byte> b) { out.append(reinterpret_cast<const char*>(b.data()), b.size()); });
    queue.consume(out.size());
    return out;
  }
  Payload sources(std::initializer_list<Vid> vids) {
    std::vector<ObjectMap::Object> objects;
    for (const Vid vid : vids) objects.push_back({vid, 0, 0, 0});
    return Payload{pool_.copy_of(ObjectMap::encode_answer(objects))};
  }

  BufferPool pool_;
  FakeHost host_;
  Locks locks_{host_};
  NbdFront front_{host_, locks_, pool_, {}};
  StreamEffects fx_;
};

}  // namespace sd::front::nbd_front_test
