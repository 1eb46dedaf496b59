// Disks that a client has attached exclusively, as the cluster's state knows them.
#include <gtest/gtest.h>

#include "core/cluster/some_members.hpp"

namespace sd::cluster {
namespace lock_test {

class LockedState : public ::testing::Test {
 protected:
  LockedState() {
    run(Format{1, 2, true});
    CreateVdi create;
    create.name = "a";
    create.size = 1u << 20;
    run(create);
  }
  Result run(CommandBody body) { return state.apply(state.applied + 1, {0, 0, 0, std::move(body)}); }
  const Vdi& a() const { return *state.find("a"); }
  Status lock(NodeId node, std::uint64_t attachment, Incarnation incarnation = 1) {
    return run(LockDisk{a().vid, a().known_as, {node, incarnation, attachment, 0}}).status;
  }
  Status unlock(std::uint64_t index) { return run(UnlockDisk{a().vid, a().known_as, index}).status; }

  State state = testing::some_members(4);
};

TEST_F(LockedState, HasOneHolderUntilItLetsGo) {
  EXPECT_EQ(lock(1, 7), Status::ok);
  const std::uint64_t first = a().lock.index;
  EXPECT_EQ(first, state.applied);
  EXPECT_EQ(lock(1, 7), Status::ok) << "asked twice";
  EXPECT_EQ(a().lock.index, first);
  EXPECT_EQ(lock(1, 8), Status::locked);
  EXPECT_EQ(lock(2, 7), Status::locked);
  EXPECT_EQ(unlock(first - 1), Status::not_found) << "another lock";
  EXPECT_EQ(unlock(first), Status::ok);
  EXPECT_FALSE(a().lock.held());
  EXPECT_GT(a().lock.index, first) << "whoever held it is behind";
  EXPECT_EQ(unlock(first), Status::not_found) << "told twice";
  EXPECT_EQ(lock(2, 7), Status::ok);
  EXPECT_EQ(unlock(first), Status::not_found);
  EXPECT_EQ(state.locked().size(), 1u);
  run(DeleteVdi{a().disk()});
  EXPECT_TRUE(state.locked().empty());
}

TEST_F(LockedState, IsFreeWhenItsHolderIsNotUpAnyMore) {
  EXPECT_EQ(lock(5, 1), Status::stale) << "no member";
  EXPECT_EQ(lock(1, 1, 2), Status::stale) << "another incarnation";
  ASSERT_EQ(lock(1, 1), Status::ok);
  run(Remove{2, 1, false, {}});
  EXPECT_TRUE(a().lock.held());
  run(Remove{1, 1, false, {}});
  EXPECT_FALSE(a().lock.held());
  EXPECT_EQ(a().lock.index, state.applied);
  // Nobody has noticed that the holder was gone: it is back.
  ASSERT_EQ(lock(3, 1), Status::ok);
  Member again = *state.member(3);
  again.incarnation = 2;
  ASSERT_EQ(run(Join{again, 1}).status, Status::ok);
  EXPECT_FALSE(a().lock.held());
  // An operator's stays.
  ASSERT_EQ(lock(0, 99), Status::ok);
  run(Remove{4, 1, false, {}});
  EXPECT_TRUE(a().lock.held());
}

TEST_F(LockedState, KeepsItsHolderWhenItsDataMoveAndWhenItIsWrittenDown) {
  run(TakeOwnership{a().vid, 1, 1, 0});
  ASSERT_EQ(lock(2, 3), Status::ok);
  const DiskLock before = a().lock;
  const Vid vid = a().vid;
  ASSERT_EQ(run(AlterVdi{a().disk(), 3, 0}).status, Status::ok);
  ASSERT_EQ(run(MoveOn{a().disk(), state.generation(vid), 0, a().objects(), true}).status, Status::ok);
  EXPECT_NE(a().vid, vid);
  EXPECT_EQ(a().lock, before);
  EXPECT_EQ(state.locked(), std::set<Vid>{a().vid});
  std::string bytes;
  state.encode(bytes);
  const auto read = State::decode(bytes);
  ASSERT_TRUE(read);
  EXPECT_EQ(read->find("a")->lock, before);
  EXPECT_EQ(read->locked(), state.locked());
}

}  // namespace lock_test
}  // namespace sd::cluster
