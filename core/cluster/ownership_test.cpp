// Handovers and pins, as the cluster's state knows them.
#include "core/cluster/ownership.hpp"

#include <gtest/gtest.h>

#include "core/cluster/some_members.hpp"

namespace sd::cluster {
namespace ownership_test {

class OwnedState : public ::testing::Test {
 protected:
  OwnedState() {
    run(Format{1, 2, true});
    run(CreateVdi{"a", 1u << 20});
    run(TakeOwnership{a().vid, 1, 1, 0});
  }
  void upgrade() {
    for (auto& [id, member] : state.members) member.newest = owners_level;
    run(RaiseLevel{owners_level});
  }
  Status run(CommandBody body) { return state.apply(state.applied + 1, {0, 0, 0, std::move(body)}).status; }
  const Vdi& a() const { return *state.find("a"); }
  HandOver to(NodeId node) const { return {a().vid, a().known_as, state.generation(a().vid), node}; }

  State state = testing::some_members(4);
};

TEST_F(OwnedState, NothingMovesBelowItsLevel) {
  EXPECT_EQ(run(to(2)), Status::not_supported);
  EXPECT_EQ(run(SetVdi{a().disk(), {.pin = 2}}), Status::not_supported);
  EXPECT_EQ(a().owner, 1u);
}

TEST_F(OwnedState, AHandoverTakesEffectOnce) {
  upgrade();
  const HandOver first = to(2);
  ASSERT_EQ(run(first), Status::ok);
  EXPECT_EQ(state.generation(a().vid), state.applied);
  ASSERT_EQ(run(to(1)), Status::ok);
  EXPECT_EQ(run(first), Status::stale);
  EXPECT_EQ(a().owner, 1u);
}

TEST_F(OwnedState, AnEpochASnapshotAConversionOrADeletionMakesAHandoverVoid) {
  upgrade();
  const State before = state;
  const HandOver command = to(2);
  for (const CommandBody& body : std::vector<CommandBody>{Remove{4, 1}, SnapshotVdi{a().disk(), "s"},
                                                          AlterVdi{a().disk(), 3}, DeleteVdi{a().disk()}}) {
    state = before;
    ASSERT_TRUE(may_commit(state, command));
    ASSERT_EQ(run(body), Status::ok);
    EXPECT_EQ(run(command), Status::stale) << body.index();
  }
}

TEST_F(OwnedState, APinStaysWithItsVdiUntilThatIsDeleted) {
  upgrade();
  ASSERT_EQ(run(SetVdi{a().disk(), {.pin = 2}}), Status::ok);
  ASSERT_EQ(run(SnapshotVdi{a().disk(), "s"}), Status::ok);
  ASSERT_EQ(run(RollbackVdi{a().disk(), state.find("a@s")->disk()}), Status::ok);
  std::string bytes;
  state.encode(bytes);
  state = State::decode(bytes).value_or(State{});
  ASSERT_EQ(state.pins.size(), 1u);
  ASSERT_NE(pin_of(state, a()), nullptr);
  EXPECT_EQ(pin_of(state, a())->node, 2u);
  EXPECT_EQ(pin_of(state, *state.find("a@s")), nullptr);
  ASSERT_EQ(run(DeleteVdi{a().disk()}), Status::ok);
  EXPECT_TRUE(state.pins.empty());
}

TEST_F(OwnedState, NodesThatAreDownDrainedOrOutOfTheWritePathAcceptNoVdis) {
  upgrade();
  ASSERT_EQ(run(Drain{2, true}), Status::ok);
  ASSERT_EQ(run(Remove{3, 1}), Status::ok);
  state.epochs.back().members.back().up = false;
  for (const NodeId node : {2, 3, 4, 5}) EXPECT_EQ(run(SetVdi{a().disk(), {.pin = node}}), Status::stale) << node;
  EXPECT_TRUE(accepts_vdis(state, 1));
}

}  // namespace ownership_test
}  // namespace sd::cluster
