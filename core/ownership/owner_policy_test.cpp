#include "core/ownership/owner_policy.hpp"

#include <gtest/gtest.h>

#include "core/cluster/some_members.hpp"

namespace sd::owner_policy_test {

// Node 1 owns a VDI that node 2 uses.
cluster::State state_with_a_vdi() {
  cluster::State state = cluster::testing::some_members(2);
  const auto apply = [&](cluster::CommandBody body) { state.apply(state.applied + 1, {0, 1, 0, std::move(body)}); };
  apply(cluster::Format{9, 2, false});
  apply(cluster::CreateVdi{"a", 1u << 30, 2});
  apply(cluster::TakeOwnership{state.find("a")->vid, 1, 1, 0});
  return state;
}

struct Owner {
  explicit Owner(bool sidelined = false) { state.members.at(1).sidelined = sidelined; }
  void round(unsigned second) { policy.run_round(seconds(second), {}, start); }
  void report(Time now) { policy.on_use(now, 2, vdi.vid, vdi.known_as, start); }

  cluster::State state = state_with_a_vdi();
  const cluster::Vdi& vdi = *state.find("a");
  OwnerPolicy policy{1, state, seconds(10)};
  std::vector<Time> pauses;  // of the moves that were started
  bool can_move = true;
  const OwnerPolicy::Start start = [this](const OwnerPolicy::Move& move) {
    if (can_move) pauses.push_back(move.pause_limit);
    return can_move;
  };
};

TEST(OwnerPolicy, AnUnusedVdiMovesAtTheFirstReport) {
  Owner owner;
  for (unsigned second = 0; second < 5; ++second) owner.round(second);
  owner.report(milliseconds(4100));
  EXPECT_EQ(owner.pauses.size(), 1u);
}

TEST(OwnerPolicy, ALocalRequestKeepsTheVdiWithoutAnAttachment) {
  Owner owner;
  for (unsigned second = 0; second < 5; ++second) owner.round(second);
  EXPECT_TRUE(owner.policy.on_request(owner.vdi.vid));
  EXPECT_FALSE(owner.policy.on_request(owner.vdi.vid));
  owner.report(milliseconds(4100));
  for (unsigned second = 5; second < 8; ++second) owner.round(second);
  EXPECT_EQ(owner.pauses.size(), 0u);
}

TEST(OwnerPolicy, AnOwnerThatKeepsLosingItsLeaseStillHandsOver) {
  Owner owner;
  for (unsigned second = 0; second < 18; ++second) {
    if (second % 12 >= 6) continue;  // it serves for only 6 s at a time
    owner.report(seconds(second));
    owner.round(second);
  }
  EXPECT_EQ(owner.pauses, (std::vector<Time>{seconds(1), seconds(2)}));
}

TEST(OwnerPolicy, ASidelinedOwnerFollowsIrregularReports) {
  for (const bool sidelined : {false, true}) {
    Owner owner(sidelined);
    owner.can_move = false;
    for (unsigned second = 0; second < 15; ++second) {
      if (second <= 10) owner.report(seconds(second));
      owner.can_move = second == 14;
      owner.round(second);
    }
    EXPECT_EQ(owner.pauses.size(), sidelined);
  }
}

}  // namespace sd::owner_policy_test
