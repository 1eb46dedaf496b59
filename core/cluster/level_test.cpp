// Levels in the cluster log: what it holds at the first, and when the next one may come.
#include <gtest/gtest.h>
#include "core/cluster/state.hpp"

namespace sd::cluster {
namespace level_test {

Join join(NodeId id, Incarnation incarnation, Level newest) {
  Member member;
  member.id = id;
  member.incarnation = incarnation;
  member.zone = static_cast<std::uint32_t>(id);
  member.vnodes = 16;
  member.newest = newest;
  return {member, incarnation - 1};
}

class ClusterLevels : public ::testing::Test {
 protected:
  ClusterLevels() {
    for (const NodeId id : {1, 2, 3}) EXPECT_EQ(apply(join(id, 1, first_level)), Status::ok);
    EXPECT_EQ(apply(Format{77, 3}), Status::ok);
  }
  Status apply(CommandBody body) { return state.apply(state.applied + 1, {0, 0, 0, std::move(body)}).status; }
  static std::string bytes_of(const State& some) {
    std::string bytes;
    some.encode(bytes);
    return bytes;
  }
  std::optional<State> read(const Levels& can) const { return State::decode(bytes_of(state), can); }
  State state;
};

TEST_F(ClusterLevels, TheStateAtTheFirstStaysAsItIs) {
  EXPECT_EQ(apply(CreateVdi{"disk", 1u << 30}), Status::ok);
  EXPECT_EQ(apply(SetAttribute{state.find("disk")->disk(), "key", "value", false, false}), Status::ok);
  EXPECT_EQ(apply(Remove{2, 1, true}), Status::ok);
  const std::string bytes = bytes_of(state);
  EXPECT_EQ(fnv1a(bytes.data(), bytes.size()), 5358693781008190808u)
      << "other releases read these bytes; see core/base/level.hpp";
}

TEST_F(ClusterLevels, TheNextOneWaitsForAllMembers) {
  EXPECT_EQ(apply(RaiseLevel{next_level}), Status::not_enough_nodes);
  EXPECT_EQ(apply(join(1, 2, next_level)), Status::ok);
  EXPECT_EQ(apply(join(2, 2, next_level)), Status::ok);
  EXPECT_EQ(apply(Remove{3, 1, false}), Status::ok);
  EXPECT_EQ(apply(RaiseLevel{next_level}), Status::not_enough_nodes) << "it may come back as it was";
  EXPECT_EQ(state.possible_level(), first_level);
  EXPECT_EQ(apply(join(3, 2, next_level)), Status::ok);
  ASSERT_TRUE(read({})) << "until then every release can read what is stored";
  EXPECT_EQ(bytes_of(*read({})), bytes_of(state));
  EXPECT_EQ(apply(RaiseLevel{next_level}), Status::ok);
  EXPECT_EQ(state.level, next_level);
  EXPECT_EQ(state.level_since, state.applied);
  EXPECT_EQ(apply(RaiseLevel{next_level}), Status::ok);
  EXPECT_EQ(apply(RaiseLevel{first_level}), Status::invalid);
  EXPECT_FALSE(read({}));
  EXPECT_EQ(read({first_level, next_level})->level_since, state.level_since);
  EXPECT_EQ(apply(join(3, 3, first_level)), Status::not_supported);
}

TEST_F(ClusterLevels, AFormatAsTreeNeedsItsLevel) {
  const Format format{7, 1, true, 0, true};
  EXPECT_EQ(apply(format), Status::not_supported);
  for (const NodeId id : {1, 2, 3}) EXPECT_EQ(apply(join(id, 2, tree_level)), Status::ok);
  EXPECT_EQ(apply(RaiseLevel{tree_level}), Status::ok);
  EXPECT_EQ(apply(format), Status::ok);
  EXPECT_TRUE(read({})->tree);
  EXPECT_EQ(apply(Format{7, 1, true}), Status::ok);
  EXPECT_FALSE(state.tree);
}

TEST_F(ClusterLevels, AMemberThatGoesBackIsRemembered) {
  for (const NodeId id : {1, 2, 3}) EXPECT_EQ(apply(join(id, 2, next_level)), Status::ok);
  EXPECT_EQ(state.possible_level(), next_level);
  EXPECT_EQ(apply(join(2, 3, first_level)), Status::ok);
  EXPECT_EQ(state.possible_level(), first_level);
  EXPECT_EQ(read({})->member(1)->newest, next_level);
}

TEST(ClusterLevelsAtTheStart, ANewClusterBeginsWithAllThatItsMembersCanDo) {
  State state;
  for (const NodeId id : {1, 2, 3}) EXPECT_EQ(state.apply(id, {0, 0, 0, join(id, 1, next_level)}).status, Status::ok);
  EXPECT_EQ(state.apply(4, {0, 0, 0, Format{77, 3}}).status, Status::ok);
  EXPECT_EQ(state.level, next_level);
}

}  // namespace level_test
}  // namespace sd::cluster
