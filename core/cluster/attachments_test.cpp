#include <gtest/gtest.h>

#include "core/cluster/some_members.hpp"

namespace sd::cluster {
namespace attachments_test {

class Attached : public ::testing::Test {
 protected:
  Attached() {
    run(Format{1, 2, true});
    run(CreateVdi{"a", 1u << 20});
    EXPECT_EQ(add(1, "vm"), Status::not_supported);
    for (auto& [id, member] : state.members) member.newest = attachments_level;
    run(RaiseLevel{attachments_level});
    EXPECT_EQ(add(1, "vm"), Status::ok);
  }
  Status run(CommandBody body) { return state.apply(state.applied + 1, {0, 0, 0, std::move(body)}).status; }
  const Vdi& a() const { return *state.find("a"); }
  Status add(NodeId node, const std::string& holder, const std::string& socket = "a.sock") {
    return run(AddAttachment{a().vid, a().known_as, {node, socket, holder, "serial"}});
  }
  Status remove_first() { return run(RemoveAttachment{a().known_as, attachments_of(state, a().known_as).at(0).id}); }
  void connect() { EXPECT_EQ(run(AttachHolder{a().vid, a().known_as, "vm", {1, 1, 7}, a().lock.index}), Status::ok); }
  void disconnect() { run(DetachHolder{a().vid, a().known_as, {1, 1, 7}, DetachHolder::How::orderly}); }

  State state = testing::some_members(3);
};

TEST_F(Attached, HoldsTheLockUntilTheLastAttachmentAndConnectionAreGone) {
  connect();
  disconnect();
  EXPECT_EQ(add(2, "other"), Status::locked);
  EXPECT_EQ(add(2, "vm"), Status::ok);
  EXPECT_EQ(remove_first(), Status::ok);
  EXPECT_TRUE(a().lock.held());
  connect();
  EXPECT_EQ(remove_first(), Status::ok);
  EXPECT_TRUE(a().lock.held());
  disconnect();
  EXPECT_FALSE(a().lock.held());
}

TEST_F(Attached, DoesNotReleaseTheLockOfItsSuccessor) {
  ASSERT_EQ(run(TransferLock{a().vid, a().known_as, "next", "vm"}), Status::ok);
  EXPECT_EQ(remove_first(), Status::ok);
  EXPECT_EQ(state.holders_of(a()).current, "next");
}

TEST_F(Attached, NeedsTheRegistrationOfItsHolderAndLeavesIt) {
  ASSERT_EQ(remove_first(), Status::ok);
  for (auto& [id, member] : state.members) member.newest = registrations_level;
  ASSERT_EQ(run(RaiseLevel{registrations_level}), Status::ok);
  EXPECT_EQ(add(1, "ha~1"), Status::invalid);
  for (const char* holder : {"ha~1", "ha~2"}) {
    ASSERT_EQ(run(RegisterHolder{a().disk(), {holder, "vm"}, state.applied}), Status::ok);
    ASSERT_EQ(add(1, holder), Status::ok);
    EXPECT_EQ(remove_first(), Status::ok);
  }
  EXPECT_EQ(state.holders_of(a()).registered.size(), 2u);
}

TEST_F(Attached, NeedsAFreeFileName) {
  EXPECT_EQ(add(1, ""), Status::exists);
  for (const char* name : {"", "..", "../x", "/x", "a,b"}) EXPECT_EQ(add(1, "", name), Status::invalid) << name;
}

TEST_F(Attached, FollowsItsVdiUntilItIsDeleted) {
  ASSERT_EQ(run(SnapshotVdi{a().disk(), "s"}), Status::ok);
  ASSERT_EQ(run(RollbackVdi{a().disk(), state.find("a@s")->disk()}), Status::ok);
  std::string bytes;
  state.encode(bytes);
  state = State::decode(bytes).value_or(State{});
  EXPECT_EQ(state.disk(state.attachments.at(a().known_as).vid, a().known_as), &a());
  EXPECT_TRUE(is_held_by_attachment(state, a()));
  ASSERT_EQ(run(DeleteVdi{a().disk()}), Status::ok);
  EXPECT_TRUE(state.attachments.empty());
}

}  // namespace attachments_test
}  // namespace sd::cluster
