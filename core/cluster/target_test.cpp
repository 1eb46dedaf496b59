// Which VDI a command reaches when other commands were applied before it.
#include "core/cluster/target.hpp"

#include <gtest/gtest.h>

#include "core/cluster/redundancy.hpp"
#include "core/cluster/some_members.hpp"

namespace sd::cluster {
namespace target_test {

class AtLevel : public ::testing::TestWithParam<Level> {
 protected:
  AtLevel() {
    for (auto& [id, member] : state.members) member.newest = GetParam();
    run(Format{1, 1, true});
    create("a");
    run(TakeOwnership{vdi("a").vid, 1, 1, 0});
    run(SnapshotVdi{target("a"), "first"});
  }
  // Through the bytes of the log.
  Status run(CommandBody body) {
    std::string bytes;
    encode({0, 0, 0, std::move(body)}, bytes);
    return state.apply(state.applied + 1, decode_command(bytes).value()).status;
  }
  void create(const std::string& name) { run(CreateVdi{name, limits::object_size}); }
  void convert(std::uint8_t copies) {
    run(AlterVdi{target("a"), copies, 0});
    run(MoveOn{vdi("a").disk(), state.generation(vdi("a").vid), 0, 1, true});
  }
  const Vdi& vdi(std::string_view name) const { return *state.find(name); }
  DiskId target(std::string_view name) const { return target_of(state, vdi(name)); }
  bool follows() const { return GetParam() >= follow_level; }
  // What a command that was proposed with `id` must reach now.
  void expect_reached(const DiskId& id, std::string_view name) {
    EXPECT_EQ(run(SetAttribute{id, "key", "value"}), follows() ? Status::ok : Status::not_found);
    EXPECT_EQ(state.attributes.erase({vdi(name).known_as, "key"}), follows() ? 1u : 0u);
  }

  State state = testing::some_members(4);
};
INSTANTIATE_TEST_SUITE_P(Target, AtLevel, ::testing::Values(Level{3}, newest_level));

TEST_P(AtLevel, ACommandFollowsItsVdi) {
  const DiskId id = target("a");
  run(SnapshotVdi{target("a"), "second"});
  expect_reached(id, "a");
  run(CloneVdi{target("a"), "clone"});
  run(SnapshotVdi{target("clone"), "first"});
  expect_reached(id, "a");
  convert(2);
  expect_reached(id, "a");
  run(RenameVdi{target("a"), "b"});
  create("a");
  expect_reached(id, "b");
}

TEST_P(AtLevel, ACommandFollowsARollback) {
  const DiskId id = target("a");
  run(RollbackVdi{target("a"), target("a@first")});
  expect_reached(id, "a");
  run(SnapshotVdi{target("a"), "second"});
  expect_reached(id, "a");
}

TEST_P(AtLevel, ALateDeleteSparesAnotherVdiOfThatName) {
  const DiskId id = target("a");
  create("b");
  run(SnapshotVdi{target("b"), "first"});
  ASSERT_EQ(run(DeleteVdi{id}), Status::ok);
  create("a");
  run(SnapshotVdi{target("a"), "second"});
  EXPECT_EQ(run(DeleteVdi{id}), Status::not_found);
  ASSERT_EQ(run(DeleteVdi{target("a")}), Status::ok);
  ASSERT_EQ(run(CloneVdi{target("b@first"), "a"}), Status::ok);
  EXPECT_EQ(run(DeleteVdi{id}), Status::not_found);
}

TEST_P(AtLevel, AlterRaisesSharedData) {
  convert(3);
  EXPECT_TRUE(weak_vdis(state).empty());
  run(RollbackVdi{target("a"), target("a@first")});
  run(SnapshotVdi{target("a"), "second"});
  const Redundancy one = Redundancy::copies(1);
  EXPECT_EQ(weak_vdis(state), (std::map<Vid, Redundancy>{{vdi("a").vid, one}, {vdi("a@second").vid, one}}));
  run(DeleteVdi{target("a@first")});
  EXPECT_EQ(effective_redundancy(state, vdi("a")), one) << "a deleted snapshot still holds what is shared";
  EXPECT_EQ(run(AlterVdi{target("a"), 3, 0}), Status::ok);
  EXPECT_EQ(vdi("a").successor != 0, GetParam() >= shared_redundancy_level);
}

TEST_P(AtLevel, AnAncestorThatWasNeverInUseWeakensNothing) {
  create("b");
  run(SnapshotVdi{target("b"), "empty"});
  state.vdis.at(vdi("b").vid).copies = 3;
  EXPECT_EQ(effective_redundancy(state, vdi("b")), Redundancy::copies(3));
  EXPECT_TRUE(weak_vdis(state).empty());
}

}  // namespace target_test
}  // namespace sd::cluster
