// Drills in which the majority of the voters is lost, and the cluster goes on with a new log.
#include "sim/disasters/drill_test.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim::disasters::drills_test {

TEST(LostMajority, AFounderThatCannotWriteItsLogSaysSoAndServesWhenThereIsSpace) {
  Drill drill({.nodes = 2});
  drill.write({0});
  drill.kill({1});
  drill.leave_no_space(0);
  drill.replace_log(0);
  EXPECT_TRUE(drill.reports(0, "cannot write its cluster log"));
  drill.free_drive(0);
  drill.declare({1});
  EXPECT_FALSE(drill.reports(0, "cannot write its cluster log"));
  drill.expect_right({0});
  EXPECT_EQ(drill.result(), "");
}

// Node 2 would have been needed for any write of the lost majority, but it has missed an earlier trim.
TEST(LostMajority, ANodeThatWasAwayDoesNotBringBackTrimmedObjects) {
  expect_only_with_bug(SimBug::trimmed_copy_fills, [] {
    Drill drill({.nodes = 3, .copies = 3});
    drill.write({0});
    drill.kill({2});
    drill.trim_and_flush();
    drill.await_removal_of_data();
    drill.kill({0, 1});
    drill.start({0});
    drill.replace_log(0);
    drill.declare({1});
    drill.rest();
    drill.start({2});
    drill.rest();
    drill.expect_right({0});
    return drill.result();
  });
}

// That node is back before the index is merged with the lists.
TEST(LostMajority, TheSurvivingIndexNamesNoTrimmedObjectAgain) {
  expect_only_with_bug(SimBug::merge_names_trimmed_object, [] {
    Drill drill({.nodes = 5, .copies = 3});
    drill.write({0});
    const MachineId founder = drill.index_holder(), away = (founder + 1) % 5;
    drill.kill({away});
    drill.trim_and_flush();
    drill.await_removal_of_data();
    const Nodes lost = {(founder + 2) % 5, (founder + 3) % 5, (founder + 4) % 5};
    drill.kill(lost);
    drill.kill({founder});
    drill.start({founder, away});
    drill.replace_log(founder);
    drill.declare(lost);
    drill.rest();
    drill.start(lost);
    drill.rest();
    drill.expect_right({0});
    return drill.result();
  });
}

// Likewise with two copies, so that the index is lost whole, and has no version to compare the objects with.
TEST(LostMajority, ANodeThatWasAwayEndsNoLossWithTrimmedObjects) {
  expect_only_with_bug(SimBug::absent_node_undoes_trim, []() -> std::string {
    for (MachineId away = 0; away < 3; ++away) {
      Drill drill({.nodes = 3});
      drill.write({0});
      const Nodes with_index = drill.index_holders();
      if (std::ranges::count(with_index, away) == 0) continue;
      const MachineId dead = with_index[0] + with_index[1] - away, survivor = 3 - dead - away;
      drill.kill({away});
      drill.trim_and_flush();
      drill.await_removal_of_data();
      drill.kill({dead, survivor});
      drill.start({survivor});
      drill.replace_log(survivor);
      drill.declare({dead, away});
      drill.start({away});
      drill.rest();
      drill.expect_right({});  // the loss is recorded
      if (!drill.result().empty()) return drill.result();
    }
    return {};
  });
}

TEST(LostMajority, ANodeThatWasAwayDoesNotShowThatTheOthersWroteNothing) {
  expect_only_with_bug(SimBug::absent_node_vouches, [] {
    Drill drill({.copies = 3});
    drill.write({0});
    drill.set_grace(0);
    drill.rest();
    drill.kill({0, 1});
    drill.rest();
    drill.write({0});
    drill.kill({2, 3, 4});
    drill.start({1});
    drill.replace_log(1);
    drill.start({0});
    drill.declare({2, 3, 4});
    drill.expect_wrong(0);
    return drill.result();
  });
}

// Nodes 0 and 1 continue from a log that lacks what the others have done `meanwhile`.
void keep_outdated_log(Drill& drill, const std::function<void()>& meanwhile) {
  drill.kill({0, 1});
  meanwhile();
  drill.kill({2, 3, 4});
  drill.start({1});
  drill.replace_log(1);
  drill.start({0});
  drill.declare({2, 3, 4});
  drill.rest();
}

TEST(LostMajority, ASalvageReportsWhatItWroteBeyondTheKeptFootprintAlthoughThatHasGrownSince) {
  Drill drill({.copies = 3, .objects = footprint_step + 2, .size = petabyte});
  drill.write({0}, 1);
  keep_outdated_log(drill, [&] { drill.write({0}, footprint_step + 1, footprint_step); });
  drill.write({0}, UINT32_MAX, footprint_step + 1);
  EXPECT_TRUE(drill.await_footprint().covers(footprint_step));
  std::string refusals;
  for (const MachineId dead : {2, 3, 4}) refusals += drill.refusal_of_salvage(dead, 0);
  EXPECT_NE(refusals.find("1 more cannot be used"), std::string::npos) << refusals;
  EXPECT_EQ(drill.result(), "");
}

TEST(LostMajority, TheSalvageOfADataDirectoryReportsWritesSinceALostSnapshot) {
  for (const bool has_log : {true, false}) {
    Drill drill({.copies = 3, .objects = 2});
    drill.write({0}, 2);
    keep_outdated_log(drill, [&] {
      drill.snapshot();
      drill.write({0}, 2);
    });
    std::string refusals;
    for (const MachineId dead : {2, 3, 4}) {
      if (!has_log) drill.destroy_log(dead);
      refusals += drill.refusal_of_salvage(dead, 0);
    }
    EXPECT_NE(refusals.find("more cannot be used"), std::string::npos) << refusals;
    EXPECT_EQ(drill.result(), "");
  }
}

TEST(LostMajority, ASnapshotIsNotFilledFromAnEntryThatHasTakenItsNumber) {
  Drill drill({.copies = 3, .objects = 2});
  drill.write({0}, 2);
  drill.snapshot();
  keep_outdated_log(drill, [&] {
    drill.write({0}, 2);
    drill.replace_snapshot();
    drill.write({0}, 2);
  });
  std::string refusals;
  for (const MachineId dead : {2, 3, 4}) refusals += drill.refusal_of_salvage(dead, 0);
  EXPECT_NE(refusals.find("more cannot be used"), std::string::npos) << refusals;
  EXPECT_EQ(drill.result(), "");
}

}  // namespace sd::sim::disasters::drills_test
