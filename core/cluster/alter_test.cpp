// A disk on its way to another redundancy, as the cluster's state knows it.
#include <gtest/gtest.h>

#include "core/cluster/some_members.hpp"

namespace sd::cluster {
namespace alter_test {

class AlteredState : public ::testing::Test {
 protected:
  AlteredState() {
    run(Format{1, 2, true});
    CreateVdi create;
    create.name = "a";
    create.size = 10 * limits::object_size;
    before = run(create).vid;
  }
  Result run(CommandBody body) { return state.apply(state.applied + 1, {0, 0, 0, std::move(body)}); }
  const Vdi& a() const { return *state.find("a"); }
  Vid begin() {
    run(TakeOwnership{before, 1, 1, 0});
    EXPECT_EQ(run(AlterVdi{a().disk(), 3, 0}).status, Status::ok);
    return a().successor;
  }
  Status move(std::uint64_t from, std::uint64_t to, bool finish = false) {
    return run(MoveOn{a().disk(), state.generation(before), from, to, finish}).status;
  }
  // Survives being written down.
  void expect_sound() {
    std::string bytes, again;
    state.encode(bytes);
    const auto read = State::decode(bytes);
    ASSERT_TRUE(read);
    read->encode(again);
    EXPECT_EQ(bytes, again);
    EXPECT_EQ(read->live_disks(), state.live_disks());
    EXPECT_EQ(read->converting(), state.converting());
  }

  State state = testing::some_members(4);
  Vid before = 0;
};

TEST_F(AlteredState, BeforeItHasAnOwnerItHasNoDataToMove) {
  EXPECT_EQ(run(AlterVdi{a().disk(), 0, Redundancy{2, 1}.policy()}).status, Status::ok);
  EXPECT_EQ(a().policy, (Redundancy{2, 1}.policy()));
  EXPECT_EQ(a().successor, 0u);
}

TEST_F(AlteredState, MovesFromTheFrontAndKeepsWhatItsClientsKnowItBy) {
  const std::uint64_t known_as = a().known_as;
  const Vid successor = begin();
  ASSERT_NE(successor, 0u);
  EXPECT_EQ(state.live_disks().size(), 1u);
  EXPECT_EQ(move(0, 4), Status::ok);
  EXPECT_EQ(move(0, 4), Status::stale) << "told twice";
  EXPECT_EQ(move(4, 3), Status::stale);
  EXPECT_EQ(move(4, 11), Status::stale) << "behind its end";
  EXPECT_EQ(move(4, 9, true), Status::ok);
  EXPECT_EQ(a().vid, before) << "not all has moved";
  expect_sound();
  EXPECT_EQ(move(9, 10, true), Status::ok);
  EXPECT_EQ(a().vid, successor);
  EXPECT_EQ(a().copies, 3);
  EXPECT_TRUE(state.find(before)->deleting);
  expect_sound();
  for (const Vid vid : {before, successor}) {
    const Vdi* found = state.disk(vid, known_as);
    ASSERT_NE(found, nullptr);
    EXPECT_EQ(found->vid, successor);
  }
  run(PurgeVdi{state.find(before)->disk()});
  EXPECT_EQ(state.disk(before, known_as)->vid, successor);
  run(DeleteVdi{a().disk()});
  EXPECT_EQ(state.disk(before, known_as), nullptr);
  EXPECT_EQ(state.disk(successor, known_as), nullptr);
}

// In between it may have restarted, and let writes through.
TEST_F(AlteredState, AnOwnersWordIsVoidInTheNextGeneration) {
  begin();
  const MoveOn late{a().disk(), state.generation(before), 0, 4, false};
  Member restarted = *state.member(2);
  restarted.incarnation = 2;
  run(Join{restarted, 1});
  EXPECT_EQ(run(late).status, Status::stale);
  EXPECT_EQ(a().moved, 0u);
}

TEST_F(AlteredState, SharesItsOwnerItsSizeAndItsEndWithTheSuccessor) {
  const Vid successor = begin();
  run(ResizeVdi{a().disk(), 20 * limits::object_size});
  EXPECT_EQ(state.find(successor)->size, a().size);
  EXPECT_EQ(run(TakeOwnership{successor, 2, 1, state.find(successor)->owner_index}).status, Status::invalid);
  run(Remove{1, 1, false});
  run(TakeOwnership{before, 2, 1, a().owner_index});
  EXPECT_EQ(a().owner, 2u);
  EXPECT_EQ(state.find(successor)->owner, 2u);
  expect_sound();
  run(DeleteVdi{a().disk()});
  EXPECT_TRUE(state.find(successor)->deleting);
  EXPECT_TRUE(state.converting().empty());
  EXPECT_EQ(state.find("a"), nullptr);
  expect_sound();
}

TEST_F(AlteredState, OneChangeComesAfterTheOther) {
  begin();
  EXPECT_EQ(run(AlterVdi{a().disk(), 3, 0}).status, Status::ok) << "asked again";
  EXPECT_EQ(run(AlterVdi{a().disk(), 4, 0}).status, Status::busy);
  EXPECT_EQ(run(AlterVdi{a().disk(), 0, Redundancy{4, 2}.policy()}).status, Status::not_enough_nodes);
  EXPECT_EQ(run(AlterVdi{a().disk(), 0, 0x01}).status, Status::invalid);
  EXPECT_EQ(run(AlterVdi{a().disk(), 0, 0}).status, Status::invalid);
  EXPECT_EQ(run(AlterDefault{0, Redundancy{2, 1}.policy()}).status, Status::ok);
  CreateVdi create;
  create.name = "b";
  create.size = limits::object_size;
  run(create);
  EXPECT_EQ(state.find("b")->policy, (Redundancy{2, 1}.policy()));
}

}  // namespace alter_test
}  // namespace sd::cluster
