#include "core/volume/power_watch.hpp"

#include <gtest/gtest.h>

#include <map>

namespace sd::volume_detail {
namespace power_watch_test {

// A disk with two copies on three members, which hold what no flush covers.
class PowerWatchTest : public ::testing::Test, public replication::OpOwner {
 protected:
  PowerWatchTest() {
    for (const NodeId id : {1, 2, 3}) join(id);
    EXPECT_EQ(apply(cluster::Format{77, 2}), Status::ok);
    placement.emplace(state);
    context.emplace(NodeId{9}, Vid{5}, pool, state, *placement, limits, *this);
    context->data_redundancy = context->other_redundancy = Redundancy{1, 1};
    context->dirty = {1, 2, 3};
    flushes.emplace(*context);
    watch.emplace(*context, *flushes);
    watch->begin();
  }
  void finish(std::uint64_t, Status, Payload&&) override {}
  void restored(Oid) override {}

  Status apply(cluster::CommandBody body) { return state.apply(state.applied + 1, {0, 0, 0, std::move(body)}).status; }
  void join(NodeId id) {
    cluster::Member member;
    member.id = id;
    member.zone = static_cast<std::uint32_t>(id);
    member.vnodes = 16;
    const cluster::Member* before = state.member(id);
    member.incarnation = incarnation_of(++starts[id], drawn_since_boot(id * 7, boots[id]));
    EXPECT_EQ(apply(cluster::Join{member, before ? before->incarnation : 0}), Status::ok);
  }
  // Whether the owner has to begin anew, when it is gone or when it is back.
  bool restart(NodeId id, bool power) {
    EXPECT_EQ(apply(cluster::Remove{id, state.member(id)->incarnation, true}), Status::ok);
    const bool at_its_end = watch->on_generation();
    boots[id] += power;
    join(id);
    return watch->on_generation() || at_its_end;
  }

  BufferPool pool;
  cluster::State state;
  std::map<NodeId, std::uint64_t> starts, boots;
  std::optional<cluster::Placement> placement;
  const replication::Limits limits;
  std::optional<replication::Context> context;
  std::optional<Flushes> flushes;
  std::optional<PowerWatch> watch;
};

TEST_F(PowerWatchTest, ProcessesThatEndLoseNothing) {
  for (int round = 0; round < 5; ++round)
    for (const NodeId id : {1, 2, 3}) EXPECT_FALSE(restart(id, false)) << id;
}

TEST_F(PowerWatchTest, TwoMachinesMayHaveLostBothCopies) {
  EXPECT_FALSE(restart(1, true));
  EXPECT_FALSE(restart(2, false));
  EXPECT_TRUE(restart(3, true));
}

TEST_F(PowerWatchTest, WhatWasFlushedInBetweenIsSafe) {
  EXPECT_FALSE(restart(1, true));
  watch->on_flushed(watch->time());
  EXPECT_FALSE(restart(3, true));
}

TEST_F(PowerWatchTest, AFlushThatBeganBeforeIsNoHelp) {
  const std::uint64_t began = watch->time();
  EXPECT_FALSE(restart(1, true));
  watch->on_flushed(began);
  EXPECT_TRUE(restart(3, true));
}

TEST_F(PowerWatchTest, AFlushWhileTheyAreAwayIsNoHelp) {
  for (const NodeId id : {1, 2}) {
    EXPECT_EQ(apply(cluster::Remove{id, state.member(id)->incarnation, true}), Status::ok);
    EXPECT_FALSE(watch->on_generation());
  }
  watch->on_flushed(watch->time());
  for (const NodeId id : {1, 2}) ++boots[id], join(id);
  EXPECT_TRUE(watch->on_generation());
}

TEST_F(PowerWatchTest, WhoHeldNothingUnflushedDoesNotCount) {
  context->dirty = {1};
  EXPECT_FALSE(restart(1, true));
  EXPECT_FALSE(restart(3, true));
}

}  // namespace power_watch_test
}  // namespace sd::volume_detail
