// Named holders and reserved locks, as the cluster's state knows them.
#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"
#include "core/cluster/some_members.hpp"

namespace sd::cluster {
namespace holders_test {

using How = DetachHolder::How;

class HeldState : public ::testing::Test {
 protected:
  HeldState() {
    run(Format{1, 2, true});
    for (auto& [id, member] : state.members) member.newest = holders_level;
    run(RaiseLevel{holders_level});
    run(CreateVdi{"a", 1u << 20});
  }
  Status run(CommandBody body) { return state.apply(state.applied + 1, {0, 0, 0, std::move(body)}).status; }
  const Vdi& a() const { return *state.find("a"); }
  const Holders& holders() const { return state.holders_of(a()); }
  AttachHolder attachment(const std::string& holder, NodeId node) const {
    return {a().vid, a().known_as, holder, {node, 1, 7}, a().lock.index};
  }
  Status attach(const std::string& holder, NodeId node) { return run(attachment(holder, node)); }
  Status detach(NodeId node, How how) { return run(DetachHolder{a().vid, a().known_as, {node, 1, 7}, how}); }
  Status transfer(const std::string& to, const std::string& from = {}) {
    return run(TransferLock{a().vid, a().known_as, to, from});
  }
  Status unlock() { return run(UnlockDisk{a().vid, a().known_as, a().lock.since()}); }
  void reserve(NodeId node) {
    ASSERT_EQ(run(LockDisk{a().vid, a().known_as, {node, 1, 7, 0}}), Status::ok);
    ASSERT_EQ(run(ReserveLock{a().vid, a().known_as, a().lock.index}), Status::ok);
    ASSERT_EQ(run(Remove{node, 1, true, {}}), Status::ok);
    ASSERT_TRUE(a().lock.held());
  }
  void rejoin(NodeId node) {
    Member again = *state.member(node);
    ++again.incarnation;
    ASSERT_EQ(run(Join{again, again.incarnation - 1}), Status::ok);
  }

  State state = testing::some_members(4);
};

TEST_F(HeldState, IsReleasedOnlyByAnOrderlyLastDisconnect) {
  ASSERT_EQ(attach("vm", 1), Status::ok);
  const std::uint64_t since = a().lock.since();
  ASSERT_EQ(attach("vm", 2), Status::ok);
  EXPECT_GT(a().lock.index, since);
  EXPECT_EQ(attach("other", 3), Status::locked);
  EXPECT_EQ(run(LockDisk{a().vid, a().known_as, {0, 0, 1, 0}}), Status::locked);
  EXPECT_EQ(detach(1, How::orderly), Status::ok);
  EXPECT_EQ(detach(2, How::lost), Status::ok);
  ASSERT_EQ(attach("vm", 3), Status::ok);
  EXPECT_EQ(detach(3, How::unused), Status::ok);
  ASSERT_EQ(attach("vm", 4), Status::ok);
  run(Remove{4, 1, false, {}});
  EXPECT_EQ(a().lock.since(), since);
  ASSERT_EQ(attach("vm", 1), Status::ok);
  EXPECT_EQ(detach(1, How::orderly), Status::ok);
  EXPECT_FALSE(a().lock.held());
  EXPECT_TRUE(state.holders.empty());
}

TEST_F(HeldState, IsNotKeptForAClientThatNeverAttached) {
  const AttachHolder late = attachment("vm", 1);
  ASSERT_EQ(run(late), Status::ok);
  EXPECT_EQ(detach(1, How::unused), Status::ok);
  EXPECT_EQ(run(late), Status::stale) << "a duplicate";
  EXPECT_FALSE(a().lock.held());
}

TEST_F(HeldState, HasOneWinnerOfTwoTransfers) {
  ASSERT_EQ(attach("one", 1), Status::ok);
  EXPECT_EQ(transfer("two", "one"), Status::ok);
  EXPECT_EQ(transfer("two", "one"), Status::ok) << "a retry";
  EXPECT_EQ(transfer("three", "one"), Status::locked);
  EXPECT_EQ(attach("one", 2), Status::forbidden);
  ASSERT_EQ(attach("two", 2), Status::ok);
  ASSERT_EQ(detach(2, How::orderly), Status::ok);
  EXPECT_EQ(transfer("three", "one"), Status::locked) << "also after the winner has left";
  EXPECT_EQ(transfer("three", "two"), Status::ok);
  EXPECT_TRUE(holders().is_fenced("two")) << "although the lock was free";
  EXPECT_EQ(transfer("one"), Status::ok);
  EXPECT_EQ(attach("one", 1), Status::ok);
  EXPECT_TRUE(holders().is_fenced("three"));
  for (const char* bad : {"", "a b", "a?b"}) EXPECT_EQ(transfer(bad), Status::invalid);
}

TEST_F(HeldState, NeverDropsAFencedHolder) {
  for (std::size_t i = 0; i <= max_fenced; ++i) ASSERT_EQ(transfer("vm" + std::to_string(i)), Status::ok);
  EXPECT_EQ(transfer("next"), Status::no_space);
  EXPECT_EQ(unlock(), Status::no_space);
  EXPECT_EQ(run(ReadmitHolder{a().vid, a().known_as, "vm5"}), Status::ok);
  EXPECT_EQ(unlock(), Status::ok);
  EXPECT_EQ(attach("vm0", 1), Status::forbidden);
}

TEST_F(HeldState, KeepsItsHoldersThroughSnapshotsRenamesAndEncoding) {
  ASSERT_EQ(attach("old", 1), Status::ok);
  ASSERT_EQ(unlock(), Status::ok);
  ASSERT_EQ(attach("vm", 1), Status::ok);
  ASSERT_EQ(attach("vm", 2), Status::ok);
  const DiskLock lock = a().lock;
  ASSERT_EQ(run(SnapshotVdi{a().disk(), "s"}), Status::ok);
  ASSERT_EQ(run(CloneVdi{a().disk(), "clone"}), Status::ok);
  ASSERT_EQ(run(RenameVdi{a().disk(), "b"}), Status::ok);
  std::string bytes;
  state.encode(bytes);
  const auto read = State::decode(bytes);
  ASSERT_TRUE(read);
  const Holders& kept = read->holders_of(*read->find("b"));
  EXPECT_EQ(read->find("b")->lock, lock);
  EXPECT_EQ(kept.current, "vm");
  EXPECT_EQ(kept.connections.size(), 2u);
  EXPECT_TRUE(kept.is_fenced("old"));
  EXPECT_FALSE(read->find("clone")->lock.held());
}

TEST_F(HeldState, RefusesADestructiveCommandThatALockOvertook) {
  ASSERT_EQ(run(SnapshotVdi{a().disk(), "s"}), Status::ok);
  ASSERT_EQ(attach("vm", 1), Status::ok);
  EXPECT_EQ(run(DeleteVdi{a().disk(), true}), Status::locked);
  EXPECT_EQ(run(ShrinkVdi{a().disk(), 512, true}), Status::locked);
  EXPECT_EQ(run(RollbackVdi{a().disk(), state.find("a@s")->disk(), true}), Status::locked);
  ASSERT_EQ(detach(1, How::orderly), Status::ok);
  EXPECT_EQ(run(DeleteVdi{a().disk(), true}), Status::ok);
}

TEST_F(HeldState, ReservesALockForTheNextProcessOfItsNode) {
  reserve(1);
  EXPECT_EQ(run(LockDisk{a().vid, a().known_as, {2, 1, 7, 0}}), Status::locked);
  rejoin(1);
  EXPECT_EQ(run(LockDisk{a().vid, a().known_as, {1, 2, 3, 0}}), Status::ok);
  EXPECT_EQ(run(LockDisk{a().vid, a().known_as, {1, 2, 4, 0}}), Status::locked);
}

TEST_F(HeldState, EndsAReservationWhenTheNodeDiesOrStaysAway) {
  reserve(1);
  rejoin(1);
  run(Remove{1, 2, false, {}});
  EXPECT_FALSE(a().lock.held());
  reserve(2);
  ASSERT_EQ(run(Expel{2, 1}), Status::ok);
  EXPECT_FALSE(a().lock.held());
}

TEST_F(HeldState, HasNoHoldersBelowTheirLevel) {
  state.level = holders_level - 1;
  EXPECT_EQ(attach("vm", 1), Status::not_supported);
  EXPECT_EQ(transfer("vm"), Status::not_supported);
}

class Registered : public HeldState {
 protected:
  Registered() {
    EXPECT_EQ(add("m~a"), Status::not_supported);
    for (auto& [id, member] : state.members) member.newest = registrations_level;
    run(RaiseLevel{registrations_level});
  }
  Status add(const std::string& holder, const std::string& group = {}) {
    return run(RegisterHolder{a().disk(), {holder, group}, state.applied});
  }
};

TEST_F(Registered, DelayedRegistrationDoesNotUndoALaterRemoval) {
  for (const bool shared : {false, true})
    for (const bool retried : {false, true}) {
      if (shared) add("m~b", "g");
      const RegisterHolder delayed{a().disk(), {"m~a", "g"}, state.applied};
      if (retried) add("m~a", "g");
      EXPECT_EQ(run(UnregisterHolder{a().disk(), "m~a", state.applied}), Status::ok);
      EXPECT_EQ(run(delayed), Status::stale);
      EXPECT_EQ(holders().current, shared ? "m~b" : "");
    }
}

TEST_F(Registered, RemovalCancelsARegistrationInFlight) {
  expect_only_bug_breaks(SimBug::register_after_unregister, [&] {
    const RegisterHolder delayed{a().disk(), {"m~a"}, state.applied};
    EXPECT_EQ(run(UnregisterHolder{a().disk(), "m~a", state.applied}), Status::ok);
    run(delayed);
    return holders().registered.empty();
  });
}

TEST_F(Registered, RemovalLeavesOtherKindsOfLockAlone) {
  ASSERT_EQ(attach("vm", 1), Status::ok);
  const DiskLock before = a().lock;
  EXPECT_EQ(run(UnregisterHolder{a().disk(), "m~a", state.applied}), Status::ok);
  EXPECT_EQ(a().lock, before);
}

TEST_F(Registered, HolderKeepsTheLockWithoutConnectionsAndLeavesNoRecord) {
  for (const char* name : {"a", "~a", "m~", "m~a~b"}) EXPECT_EQ(add(name), Status::invalid);
  EXPECT_EQ(attach("m~a", 1), Status::forbidden);
  ASSERT_EQ(add("m~a"), Status::ok);
  const UnregisterHolder remove{a().disk(), "m~a", state.applied};
  EXPECT_EQ(add("m~a"), Status::ok);
  EXPECT_EQ(add("m~a", "g"), Status::exists);
  ASSERT_EQ(attach("m~a", 1), Status::ok);
  EXPECT_EQ(detach(1, How::orderly), Status::ok);
  EXPECT_EQ(add("m~b"), Status::locked);
  EXPECT_EQ(attach("vm", 1), Status::locked);
  EXPECT_EQ(run(remove), Status::stale) << "it was registered again since";
  EXPECT_EQ(run(UnregisterHolder{a().disk(), "m~a", state.applied}), Status::ok);
  EXPECT_TRUE(state.holders.empty());
  ASSERT_EQ(add("m~a"), Status::ok);
  EXPECT_EQ(run(remove), Status::stale);
  EXPECT_TRUE(a().lock.held()) << "after a duplicate";
  EXPECT_EQ(unlock(), Status::ok);
  EXPECT_TRUE(state.holders.empty());
}

TEST_F(Registered, GroupIsBoundedAndStored) {
  for (std::size_t i = 0; i < max_registrations; ++i) ASSERT_EQ(add("m~" + std::to_string(i), "g"), Status::ok);
  EXPECT_EQ(add("m~x", "g"), Status::no_space);
  EXPECT_EQ(add("m~x", "h"), Status::locked);
  ASSERT_EQ(attach("m~0", 1), Status::ok);
  ASSERT_EQ(attach("m~1", 2), Status::ok);
  std::string bytes;
  state.encode(bytes);
  state = State::decode(bytes).value();
  EXPECT_EQ(run(UnregisterHolder{a().disk(), "m~0", state.applied}), Status::ok);
  EXPECT_EQ(holders().connections, (std::vector<HolderConnection>{{2, 1, 7}}));
  EXPECT_EQ(transfer("vm"), Status::ok);
  EXPECT_EQ(attach("m~2", 3), Status::forbidden);
}

}  // namespace holders_test
}  // namespace sd::cluster
