#include "core/ownership/owner_policy.hpp"

#include <gtest/gtest.h>

#include "core/cluster/some_members.hpp"

namespace sd::owner_policy_test {

// Node 1 owns a VDI that node 2 uses, and serves for only 6 s at a time.
cluster::State state_with_a_vdi() {
  cluster::State state = cluster::testing::some_members(2);
  const auto apply = [&](cluster::CommandBody body) { state.apply(state.applied + 1, {0, 1, 0, std::move(body)}); };
  apply(cluster::Format{9, 2, false});
  apply(cluster::CreateVdi{"a", 1u << 30, 2});
  apply(cluster::TakeOwnership{state.find("a")->vid, 1, 1, 0});
  return state;
}

TEST(OwnerPolicy, AnOwnerThatKeepsLosingItsLeaseStillHandsOver) {
  const cluster::State state = state_with_a_vdi();
  const cluster::Vdi& vdi = *state.find("a");
  OwnerPolicy policy(1, state, seconds(10));
  std::vector<Time> pauses;
  for (unsigned second = 0; second < 36; ++second) {
    if (second % 12 >= 6) continue;
    policy.on_use(seconds(second), 2, vdi.vid, vdi.known_as);
    policy.run_round(seconds(second), {}, [&](const OwnerPolicy::Move& move) {
      EXPECT_GE(second, 16u) << "only the time in service counts";
      pauses.push_back(move.pause_limit);
      return true;
    });
  }
  EXPECT_EQ(pauses, (std::vector<Time>{seconds(1), seconds(2)}));
}

TEST(OwnerPolicy, ASidelinedOwnerFollowsIrregularReports) {
  for (const bool sidelined : {false, true}) {
    cluster::State state = state_with_a_vdi();
    state.members.at(1).sidelined = sidelined;
    const cluster::Vdi& vdi = *state.find("a");
    OwnerPolicy policy(1, state, seconds(10));
    bool moved = false;
    for (unsigned second = 0; second < 60; ++second) {
      if (second % 5 == 0) policy.on_use(seconds(second), 2, vdi.vid, vdi.known_as);
      policy.run_round(seconds(second), {}, [&](const OwnerPolicy::Move&) { return moved = true; });
    }
    EXPECT_EQ(moved, sidelined);
  }
}

TEST(OwnerPolicy, SnapshotsAreGivenAwayBeforeVdis) {
  cluster::State state = state_with_a_vdi();
  const auto apply = [&](cluster::CommandBody body) { state.apply(state.applied + 1, {0, 1, 0, std::move(body)}); };
  for (char tag = 'a'; tag < 'm'; ++tag) {
    apply(cluster::SnapshotVdi{state.find("a")->disk(), {tag}});
    apply(cluster::CreateVdi{{'v', tag}, 1u << 30, 2});
    apply(cluster::TakeOwnership{state.find(std::string{'v', tag})->vid, 1, 1, 0});
    cluster::Vdi& snapshot = state.vdis.at(state.find(std::string{'a', '@', tag})->vid);
    state.lookup.change(snapshot, [&] { snapshot.sealed = true; });
  }
  ASSERT_EQ(state.snapshots().size(), 12u);
  state.clean.clear();
  OwnerPolicy policy(1, state, seconds(10));
  std::vector<bool> is_snapshot;
  for (unsigned second = 0; second < 30 && is_snapshot.empty(); ++second)
    policy.run_round(seconds(second), {}, [&](const OwnerPolicy::Move& move) {
      is_snapshot.push_back(move.vdi.is_snapshot());
      return true;
    });
  ASSERT_GT(is_snapshot.size(), 6u);
  EXPECT_EQ(is_snapshot, std::vector<bool>(is_snapshot.size(), true));
}

}  // namespace sd::owner_policy_test
