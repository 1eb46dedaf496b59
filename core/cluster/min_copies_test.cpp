#include "core/cluster/min_copies.hpp"

#include "core/cluster/log_test.hpp"

namespace sd::cluster {
namespace min_copies_test {

using Minimum = testing::Log;

Vdi stored_as(Redundancy redundancy) {
  Vdi vdi;
  vdi.copies = redundancy.size();
  vdi.policy = redundancy.policy();
  return vdi;
}

TEST_F(Minimum, AutoLetsWritesOutlastOneLoss) {
  ASSERT_EQ(run(SetMinCopies{{}, auto_min_copies}), Status::ok);
  restart();
  const std::pair<Redundancy, int> needs[] = {{{1, 0}, 1}, {{1, 1}, 1}, {{1, 2}, 2}, {{1, 3}, 2},
                                              {{2, 1}, 2}, {{4, 2}, 5}, {{8, 3}, 9}};
  for (const auto& [redundancy, minimum] : needs) {
    EXPECT_EQ(min_replicas(state, stored_as(redundancy)), minimum) << to_string(redundancy);
    EXPECT_FALSE(leaves_no_spare(state, stored_as(redundancy), redundancy.size())) << to_string(redundancy);
  }
  EXPECT_TRUE(leaves_no_spare(state, stored_as({1, 2}), 2)) << "three copies in two zones";
}

TEST_F(Minimum, AStatedNumberKeepsItsMeaning) {
  ASSERT_EQ(run(SetMinCopies{{}, 2}), Status::ok);
  EXPECT_TRUE(leaves_no_spare(state, stored_as({1, 1}), 4));
  EXPECT_TRUE(leaves_no_spare(state, stored_as({2, 1}), 4));
  EXPECT_FALSE(leaves_no_spare(state, stored_as({1, 2}), 4));
  EXPECT_FALSE(leaves_no_spare(state, stored_as({1, 0}), 4)) << "the minimum is not what stops it";
}

TEST_F(Minimum, AutoFollowsAConversion) {
  ASSERT_EQ(run(SetMinCopies{id("a"), auto_min_copies}), Status::ok);
  for (const std::uint8_t copies : {std::uint8_t{3}, std::uint8_t{2}}) {
    ASSERT_EQ(run(AlterVdi{id("a"), copies}), Status::ok);
    ASSERT_EQ(run(MoveOn{vdi("a").disk(), state.generation_of(vdi("a")), 0, 1, true}), Status::ok);
    EXPECT_EQ(min_replicas(state, vdi("a")), copies - 1);
  }
}

TEST_F(Minimum, AutoNeedsItsLevel) {
  state.level = auto_min_copies_level - 1;
  expect_refused(SetMinCopies{{}, auto_min_copies}, Status::invalid);
}

}  // namespace min_copies_test
}  // namespace sd::cluster
