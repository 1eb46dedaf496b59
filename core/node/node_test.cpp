// One node alone, step by step.
#include <algorithm>
#include <optional>

#include "core/node/node.hpp"

#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"
#include "core/node/clean_stop.hpp"
#include "core/peer/message.hpp"
#include "core/raft/message.hpp"
#include "core/store/testing/memory_disk.hpp"

namespace sd {
namespace node_test {

// A node of its own cluster on an empty disk, that is told to stop when it has seen `operations` of its disk done.
class Starting {
 public:
  // With `seeds` it waits to join their cluster instead.
  explicit Starting(std::vector<Endpoint> seeds = {}) : options_(options(std::move(seeds))) { restart(); }

  void restart() {
    disk_.kill();
    fx_ = {};
    node_.emplace(options_, pool_, ++starts_);
    node_->start(now_, fx_);
  }

  bool run(std::size_t operations) {
    advance(operations);
    node_->stop(now_, fx_);
    while (!node_->stopped() && step()) {
    }
    // A driver may hand in what was under way before it looks again.
    const bool stopped = node_->stopped();
    submit();
    while (disk_.in_flight() > 0 && step()) {
    }
    return stopped && node_->stopped() && node_->fatal().empty();
  }

  // Another node sends these bytes one by one. For each: did it reach a machine?
  std::vector<bool> hear(std::string_view bytes) {
    open();
    const StreamId stream = node_->on_accept(now_, Service::peer, fx_);
    std::vector<bool> reached;
    for (const char byte : bytes) {
      node_->receive_buffer(stream).front() = static_cast<std::byte>(byte);
      reached.push_back(node_->on_received(now_, stream, 1, fx_));
    }
    return reached;
  }

  void advance(std::size_t operations) {
    for (; operations > 0 && step(); --operations) {
    }
  }
  void open() {
    while (!node_->status(now_).open && step()) {
    }
  }

  StreamId connect(std::uint64_t group, Incarnation incarnation = 1, std::vector<Incarnation> earlier = {}) {
    peer::Hello hello;
    hello.group = group;
    hello.node = 7;
    hello.incarnation = incarnation;
    hello.earlier = std::move(earlier);
    hello.address = Endpoint::v4(127, 0, 0, 1, 7002);
    std::string frame;
    peer::encode(hello, frame);
    const StreamId stream = node_->on_accept(now_, Service::peer, fx_);
    for (const char byte : frame) {
      node_->receive_buffer(stream).front() = static_cast<std::byte>(byte);
      node_->on_received(now_, stream, 1, fx_);
    }
    return stream;
  }
  // The messages arrive in one read.
  void receive(StreamId stream, const std::vector<peer::Message>& messages) {
    std::string frames;
    for (const peer::Message& message : messages) peer::encode(message, frames);
    const auto buffer = node_->receive_buffer(stream);
    ASSERT_GE(buffer.size(), frames.size());
    frames.copy(reinterpret_cast<char*>(buffer.data()), frames.size());
    node_->on_received(now_, stream, frames.size(), fx_);
  }
  NodeStatus status() const { return node_->status(now_); }
  Time now() const { return now_; }
  bool must_stop() const { return !node_->fatal().empty(); }
  // Lets the node's next connection to that address succeed.
  StreamId accept_at(const Endpoint& address) {
    const auto dial = [&] { return std::ranges::find(fx_.dial, address, &StreamEffects::Dial::to); };
    while (dial() == fx_.dial.end())
      if (!step()) return 0;
    const StreamId stream = dial()->stream;
    node_->on_dialed(now_, stream, DialResult::connected, fx_);
    return stream;
  }
  void disconnect(StreamId stream) { node_->on_closed(now_, stream, fx_); }
  bool has_closed(StreamId stream) const { return std::ranges::count(fx_.close, stream) > 0; }

 private:
  static NodeOptions options(std::vector<Endpoint> seeds) {
    NodeOptions o;
    o.address = Endpoint::v4(127, 0, 0, 1, 7000);
    o.local_only = seeds.empty();
    o.seeds = std::move(seeds);
    o.journal_bytes = 1u << 20;
    return o;
  }
  void submit() {
    for (DiskOp& op : fx_.disk) disk_.submit(std::move(op));
    fx_.disk.clear();
  }
  bool step() {
    submit();
    if (disk_.in_flight() > 0) {
      node_->on_disk(now_, disk_.complete_any(), fx_);
      return true;
    }
    if (node_->next_deadline() == never) return false;
    now_ = std::max(now_, node_->next_deadline());
    node_->tick(now_, fx_);
    return now_ < seconds(60);
  }

  BufferPool pool_;
  testing::MemoryDisk disk_{pool_, 1};
  Effects fx_;
  Time now_ = seconds(1);
  std::uint64_t starts_ = 0;
  const NodeOptions options_;
  std::optional<Node> node_;
};

TEST(Node, StopsWheneverItIsToldTo) {
  for (std::size_t operations = 0; operations < 120; ++operations) {
    Starting node;
    EXPECT_TRUE(node.run(operations)) << "told after " << operations << " operations";
  }
}

TEST(Node, HasStoppedCleanlyOnlyAfterItsFinalFlush) {
  Starting early;
  ASSERT_TRUE(early.run(0));
  EXPECT_FALSE(has_stopped_cleanly(early.status()));
  Starting running;
  running.open();
  EXPECT_FALSE(has_stopped_cleanly(running.status()));
  ASSERT_TRUE(running.run(200));
  EXPECT_TRUE(has_stopped_cleanly(running.status()));
}

TEST(Node, KeepsNoConnectionFromAnotherClusterWheneverItArrives) {
  for (std::size_t operations = 0; operations < 120; ++operations) {
    Starting node;
    node.advance(operations);
    const StreamId stream = node.connect(99);
    node.open();
    EXPECT_TRUE(node.has_closed(stream)) << "connected after " << operations << " operations";
  }
}

// It could not yet recognise a copy of itself, and would take that node's address for its own.
TEST(Node, AcceptsNoHandshakeBeforeItHasReadItsLog) {
  Starting node;
  EXPECT_TRUE(node.has_closed(node.connect(0)));
  node.open();
  EXPECT_FALSE(node.has_closed(node.connect(0)));
}

TEST(Node, AcceptsTheOriginalAgainOnceItsCopyHasDisconnected) {
  Starting node;
  node.open();
  const StreamId copy = node.connect(0, 2, {1});
  EXPECT_FALSE(node.has_closed(copy));
  EXPECT_TRUE(node.has_closed(node.connect(0, 1)));
  node.disconnect(copy);
  EXPECT_FALSE(node.has_closed(node.connect(0, 1)));
}

TEST(Node, TakesNoLeaseAfterItHasLearnedThatItsDirectoryIsStale) {
  expect_only_bug_breaks(SimBug::lease_after_stop, [] {
    Starting node({Endpoint::v4(127, 0, 0, 1, 7002)});
    node.open();
    const NodeStatus self = node.status();
    raft::Message heartbeat;
    heartbeat.group = 99;
    heartbeat.term = 1;
    heartbeat.from = 7;
    peer::RaftFrame frame{self.id, {}};
    raft::encode(heartbeat, frame.bytes);
    node.receive(node.connect(heartbeat.group), {frame});
    node.receive(node.connect(heartbeat.group), {peer::KnownIncarnation{self.id, self.incarnation + 1},
                                                 peer::LeaseGrant{self.incarnation, node.now(), 0}});
    EXPECT_TRUE(node.must_stop());
    return !node.status().has_lease;
  });
}

// Peers may know it by different incarnations. Restarting all connections for each of them would never end.
TEST(Node, ShowsAnEarlierIncarnationOnlyToThePeerThatAsks) {
  expect_only_bug_breaks(SimBug::one_incarnation_for_all, [] {
    Starting node({Endpoint::v4(127, 0, 0, 1, 7002), Endpoint::v4(127, 0, 0, 1, 7004)});
    node.open();
    const NodeStatus earlier = node.status();
    node.restart();
    node.open();
    const StreamId to_asker = node.accept_at(Endpoint::v4(127, 0, 0, 1, 7003));
    const StreamId to_other = node.accept_at(Endpoint::v4(127, 0, 0, 1, 7005));
    node.receive(node.connect(0), {peer::KnownIncarnation{earlier.id, earlier.incarnation}});
    EXPECT_TRUE(node.has_closed(to_asker));
    return !node.has_closed(to_other);
  });
}

TEST(Node, OnlyTheLastByteOfAPeersMessageReachesAMachine) {
  peer::Hello hello;
  hello.node = 7;
  hello.address = Endpoint::v4(127, 0, 0, 1, 7002);
  std::string frame;
  peer::encode(hello, frame);
  std::vector<bool> expected(frame.size());
  expected.back() = true;
  EXPECT_EQ(Starting().hear(frame), expected);
}

TEST(Node, BadDataOfAPeerReachAMachineAtOnce) {
  EXPECT_TRUE(Starting().hear(std::string(peer::frame_header_size, 'x')).back());
}

}  // namespace node_test
}  // namespace sd
