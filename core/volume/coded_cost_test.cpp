// What requests to an erasure-coded disk cost in bytes: the payload that its owner sends to members, and what it reads
// from them. Counted at make-believe members that hold zeros.
#include <gtest/gtest.h>

#include <cstdio>
#include <map>

#include "core/cluster/some_members.hpp"
#include "core/volume/volume.hpp"

namespace sd {
namespace coded_cost_test {

constexpr NodeId self = 1;
constexpr std::uint64_t block = limits::block_size;

class Costs {
 public:
  Costs(std::uint8_t data, std::uint8_t parity) {
    const Redundancy code{data, parity};
    state_ = cluster::testing::some_members(code.size());
    apply(cluster::Format{1, 0, true, code.policy()});
    cluster::CreateVdi create;
    create.name = "a";
    create.size = 64u << 20;
    apply(create);
    const Vid vid = state_.find("a")->vid;
    apply(cluster::TakeOwnership{vid, self, 1, 0});
    placement_.emplace(state_);
    volume_.emplace(now_, self, vid, pool_, state_, *placement_);
    volume_->set_serving(now_, true, out_);
  }

  struct Bytes {
    std::uint64_t sent = 0, read = 0;
  };
  // From now on no member keeps more writes than this pending.
  void limit_pending(std::size_t most) { most_pending_ = most; }
  // What that request moves between the owner and its members.
  Bytes of(IoRequest::Kind kind, std::uint64_t offset, std::uint64_t length) {
    moved_ = {};
    IoRequest request;
    request.kind = kind;
    request.offset = offset;
    request.length = length;
    request.origin = {self, ++number_};
    request.attempt = replication::Attempt::first;
    if (kind == IoRequest::Kind::write) request.payload.push_back(pool_.zeros(length));
    volume_->submit(now_, number_, std::move(request), out_);
    for (int rounds = 0; rounds < 100; ++rounds) {
      bool answered = false;
      for (auto& [to, asked] : std::exchange(out_.requests, {})) answer(to, asked);
      for (const IoDone& done : std::exchange(out_.done, {})) {
        EXPECT_EQ(done.status, Status::ok);
        answered = answered || done.ticket == number_;
      }
      if (answered) return moved_;
    }
    ADD_FAILURE() << "never answered";
    return moved_;
  }

 private:
  void apply(cluster::CommandBody body) { state_.apply(state_.applied + 1, {0, 0, 0, std::move(body)}); }
  void answer(NodeId member, const peer::ObjectRequest& asked) {
    using Op = peer::ObjectRequest::Op;
    peer::ObjectReply reply;
    reply.id = asked.id;
    reply.vid = asked.vid;
    reply.generation = asked.generation;
    reply.strip = asked.strip;
    reply.offset = asked.offset;
    Version& version = versions_[{member, asked.oid}];
    const bool data = asked.oid.is_data();
    std::size_t& pending = pending_[member];
    if (asked.op == Op::settle) pending = 0;
    if (asked.op == Op::write || asked.op == Op::zero) {
      if (version >= asked.version) {
        // it has that one
      } else if (data && pending >= most_pending_) {
        reply.status = Status::busy;
      } else if (version != asked.previous) {
        reply.status = Status::behind;
      } else {
        version = asked.version;
        pending += data;
      }
    }
    if (data) moved_.sent += total_size(asked.payload);
    if (asked.op == Op::read) {
      reply.payload.push_back(pool_.zeros(asked.length));
      if (data) moved_.read += asked.length;
    }
    reply.version = version;
    reply.exists = version != Version{};
    volume_->on_reply(now_, member, std::move(reply), out_);
  }

  Time now_ = seconds(1);
  BufferPool pool_;
  cluster::State state_;
  std::optional<cluster::Placement> placement_;
  std::optional<Volume> volume_;
  VolumeEffects out_;
  std::map<std::pair<NodeId, Oid>, Version> versions_;
  std::map<NodeId, std::size_t> pending_;
  std::size_t most_pending_ = 1000;
  std::uint64_t number_ = 0;
  Bytes moved_;
};

void costs_what_it_costs(std::uint8_t data, std::uint8_t parity) {
  Costs costs(data, parity);
  costs.of(IoRequest::Kind::write, 0, 4u << 20);  // an object that is there
  const auto small = costs.of(IoRequest::Kind::write, 20 * block, block);
  EXPECT_LE(small.sent, block * (1u + parity));
  EXPECT_EQ(small.read, block);
  const auto large = costs.of(IoRequest::Kind::write, 1u << 20, 1u << 20);
  EXPECT_LE(large.sent * data * 100, (1u << 20) * std::uint64_t{105} * (data + parity));
  EXPECT_EQ(large.read, 0u);
  const auto first = costs.of(IoRequest::Kind::write, 4u << 20, 1u << 20);
  EXPECT_EQ(first.read, 0u) << "of a new object";
  const auto read = costs.of(IoRequest::Kind::read, 1u << 20, 1u << 20);
  EXPECT_EQ(read.read, 1u << 20);
  std::printf("%u:%u  write of 4 KB: %llu sent, %llu read; of 1 MB: %llu sent, %llu read; read of 1 MB: %llu\n", data,
              parity, static_cast<unsigned long long>(small.sent), static_cast<unsigned long long>(small.read),
              static_cast<unsigned long long>(large.sent), static_cast<unsigned long long>(large.read),
              static_cast<unsigned long long>(read.read));
}

// No time passes: nobody waits for the next tick.
TEST(CodedCosts, AMemberWithoutRoomForMoreIsAskedAgainAsSoonAsSomethingIsSettled) {
  Costs costs(2, 1);
  costs.of(IoRequest::Kind::write, 0, 4u << 20);
  costs.limit_pending(3);
  for (std::uint64_t i = 0; i < 20; ++i) costs.of(IoRequest::Kind::write, i * 16 * block, block);
}

TEST(CodedCosts, OfTwoAndOne) { costs_what_it_costs(2, 1); }
TEST(CodedCosts, OfFourAndTwo) { costs_what_it_costs(4, 2); }
TEST(CodedCosts, OfEightAndThree) { costs_what_it_costs(8, 3); }

}  // namespace coded_cost_test
}  // namespace sd
