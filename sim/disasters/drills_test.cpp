// Losses of nodes, drives and indexes that random runs meet too rarely, with their remedies.
#include "sim/disasters/drill_test.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim::disasters {
namespace drills_test {

// Node 0 alone has the last write of block 0, and node 1 that of block 2. Block 1 is written between the losses.
void lose_twice(Drill& drill) {
  drill.write({0, 1, 2});
  drill.kill({1});
  drill.write({0, 1});
  drill.kill({0});
  drill.start({1});
  drill.declare({0});
  drill.rest();
  drill.write({1});
  drill.kill({2});
  drill.write({2});
  drill.kill({1});
  drill.start({2});
  drill.declare({1});
  drill.rest();
  drill.expect_wrong(0);
  drill.expect_wrong(2);
}

TEST(TwoLosses, ANodeFromTheFirstFillsWhatNobodyHasWrittenSince) {
  expect_only_with_bug(SimBug::first_loss_fills_second, [] {
    Drill drill({.gateways = 2});
    lose_twice(drill);
    drill.start({0});
    drill.rest();
    drill.expect_right({0, 1});
    drill.start({1});
    drill.rest();
    drill.expect_right({0, 1, 2});
    return drill.result();
  });
}

TEST(TwoLosses, DrivesOfBothAreSalvagedAtOneNodeNewestFirst) {
  expect_only_with_bug(SimBug::remains_replace_remains, [] {
    Drill drill({.gateways = 2});
    lose_twice(drill);
    drill.salvage(1, 2);
    drill.salvage(0, 2);
    drill.rest();
    drill.expect_right({0, 1, 2});
    return drill.result();
  });
}

TEST(TwoLosses, AStripThatSurvivedTheFirstIsSalvagedAfterTheSecond) {
  expect_only_with_bug(SimBug::salvage_skips_remains, [] {
    Drill drill({.nodes = 7, .data_strips = 2, .objects = 150});
    drill.write({0, 3});
    drill.kill({5, 6});
    drill.declare({5, 6});
    drill.rest();
    const MachineId keeper = drill.first_holder([](Oid oid) { return oid.is_remains(); }), host = (keeper + 1) % 5;
    drill.kill({keeper});
    drill.declare({keeper});
    drill.rest();
    drill.salvage(keeper, host);
    drill.salvage(5, host);
    drill.rest();
    drill.expect_right({0, 3});
    return drill.result();
  });
}

TEST(Salvage, EndsAlthoughTooFewNodesAreLeftAndFillsWhenOneJoins) {
  Drill drill({.gateways = 2});
  drill.write({0, 3});
  drill.kill({1, 2});
  drill.declare({1, 2});
  drill.rest();
  drill.set_min_copies(2);
  drill.salvage(1, 0);
  drill.replace(2);
  drill.rest();
  drill.expect_right({0, 3});
  EXPECT_EQ(drill.result(), "");
}

void lose_first_node(Drill& drill) {
  drill.write({0});
  drill.kill({0});
  drill.declare({0});
  drill.rest();
}

TEST(TwoLosses, ASalvageIsRefusedWhileTheSecondIsNotDeclared) {
  Drill drill({.gateways = 2, .copies = 1});
  lose_first_node(drill);
  drill.kill({1});
  EXPECT_NE(drill.refusal_of_salvage(1, 2).find("declare them lost"), std::string::npos);
  drill.declare({1});
  drill.rest();
  drill.salvage(1, 2);
  drill.salvage(0, 2);
  drill.rest();
  drill.expect_right({0});
  EXPECT_EQ(drill.result(), "");
}

TEST(TwoLosses, ASalvageDoesNotSucceedBeforeTheLogHasTheSecond) {
  expect_only_with_bug(SimBug::salvage_trusts_stuck_log, []() -> std::string {
    Drill drill({.nodes = 2, .copies = 1, .drives = 2});
    drill.write({0});
    drill.disconnect(0, 1);
    drill.declare_drives();
    drill.rest();
    drill.leave_no_space(0);
    drill.disconnect(1, 1);
    drill.begin_salvage(1, 1);
    drill.free_drive(0);
    drill.start({});
    if (!drill.last_drive(1).why.contains("salvage the drive again")) return drill.last_drive(1).why + drill.result();
    drill.declare_drives();
    drill.rest();
    for (const MachineId each : {0U, 1U}) drill.begin_salvage(each, 1);
    drill.rest();
    drill.expect_right({0});
    return drill.result();
  });
}

// The index is rebuilt while a node is still awaited, which alone could have written some objects. Returns that node.
MachineId doubt_the_index(Drill& drill) {
  drill.write({0}, 1);
  const auto is_index = [](Oid oid) { return !oid.is_data() && !oid.is_local(); };
  const MachineId outdated = drill.first_holder(is_index);
  drill.kill({outdated});
  const MachineId current = drill.first_holder(is_index);
  MachineId awaited = 0;
  while (awaited == outdated || awaited == current) ++awaited;
  drill.kill({current, awaited});
  drill.start({outdated});
  drill.declare({current});
  drill.begin_reads();
  return awaited;
}

TEST(LostIndex, NamesNoObjectOnAGuessWhileAMissingDriveIsNotInTheLogYet) {
  Drill drill({.objects = 48, .drives = 2});
  const MachineId awaited = doubt_the_index(drill);
  drill.disconnect(awaited, 1);
  drill.start({awaited});
  drill.declare_drives();
  drill.rest();
  drill.expect_right({1}, 1);
  EXPECT_EQ(drill.result(), "");
}

TEST(LostIndex, NamesNoObjectOnAGuess) {
  expect_only_with_bug(SimBug::guessed_object_is_lost, [] {
    Drill drill({.objects = 48});
    const MachineId awaited = doubt_the_index(drill);
    drill.declare({awaited});
    drill.rest();
    drill.expect_right({1}, 1);
    return drill.result();
  });
}

TEST(LostIndex, ItsReturnUndoesTheFillFromADriveThatHadMissedATrim) {
  for (const std::uint32_t data_strips : {1U, 2U})
    expect_only_with_bug(SimBug::trimmed_fill_stays, [&] {
      Drill drill({.nodes = 8, .data_strips = data_strips, .objects = 150});
      drill.write({0, 3});
      Nodes lost = drill.index_holders();
      const auto other_from = [&](MachineId machine) {
        while (std::ranges::count(lost, machine) > 0) ++machine;
        return machine;
      };
      if (data_strips > 1) lost.insert(lost.begin(), other_from(0));  // so that all strips of some objects are lost
      const MachineId stale = other_from(0);
      drill.kill({stale});
      drill.drain({stale});
      drill.trim_and_flush();
      drill.await_removal_of_data();
      drill.switch_recovery(false);
      for (const MachineId each : lost) drill.kill({each});
      drill.declare(lost);
      drill.switch_recovery(true);
      drill.rest();
      drill.salvage(stale, other_from(stale + 1));
      drill.rest();
      drill.start({lost.back()});
      drill.rest();
      drill.expect_right({0, 3});
      return drill.result();
    });
}

TEST(LostIndex, OneThatWasNeverWrittenHidesNothingOnceItsNodesReturn) {
  for (MachineId lost = 0; lost < 3; ++lost) {
    Drill drill({.gateways = 2, .copies = 1});
    drill.kill({lost});
    drill.declare({lost});
    drill.rest();
    drill.start({lost});
    drill.rest();
    drill.expect_right({0});
    EXPECT_EQ(drill.result(), "") << lost;
  }
}

// The index and some objects were only on one node. With its return nothing is left in doubt.
TEST(LostIndex, ItsNodeEndsTheWholeLoss) {
  Drill drill({.gateways = 2, .copies = 1});
  drill.write({0});
  const Nodes lost = drill.index_holders();
  drill.kill(lost);
  drill.declare(lost);
  drill.rest();
  EXPECT_TRUE(drill.has_record());
  drill.start(lost);
  drill.rest();
  drill.expect_right({0});
  EXPECT_FALSE(drill.has_record());
  EXPECT_EQ(drill.result(), "");
}

// The survivor alone is too few for a write, so the first writes of the lost entries are in flight when a node returns.
TEST(LostIndex, AFirstWriteThatWaitsDestroysNoStripThatReturns) {
  expect_only_with_bug(SimBug::first_write_meets_return, [] {
    Drill drill({.data_strips = 2, .objects = 6});
    drill.write({0});
    drill.kill({0, 2, 3, 4});
    drill.replace_log(1);
    drill.declare({0, 2, 3, 4});
    drill.begin_writes();
    for (const MachineId each : {0, 3, 4}) drill.start({each});
    drill.rest();
    drill.expect_right({0});
    return drill.result();
  });
}

// Only the lost index says that the empty objects hide the snapshot. It returns without being a witness if `third` had
// taken its place for a while.
TEST(LostIndex, OneThatReturnsRestoresATrimAlthoughItsEntryIsHiddenSince) {
  expect_only_with_bug(SimBug::drop_doubted_object, []() -> std::string {
    for (MachineId third = 0; third < 5; ++third) {
      Drill drill({.objects = 6});
      drill.write({0});
      drill.snapshot();
      drill.write({0});
      drill.set_grace(7000);
      const MachineId outdated = drill.index_holder();
      drill.kill({outdated});
      const MachineId current = drill.index_holder();
      if (third == outdated || third == current) continue;
      drill.trim_and_flush();
      drill.kill({current});
      drill.start({outdated});
      drill.kill({third});
      drill.declare({current, third});
      drill.rest();
      drill.hide_entry();
      drill.start({current, third});
      drill.rest();
      drill.expect_right({0});
      if (!drill.result().empty()) return drill.result();
    }
    return {};
  });
}

// The entry has only a tombstone, in an index whose other replica is `absent`. It seems empty until that returns.
TEST(LostIndex, AHiddenEntryIsNotReleasedWithWhatHasComeBack) {
  expect_only_with_bug(SimBug::release_refilled, []() -> std::string {
    for (MachineId absent = 0; absent < 5; ++absent) {
      Drill drill({.objects = 1});
      drill.write({0});
      drill.snapshot();
      drill.kill({absent});
      drill.trim_and_flush();
      const MachineId current = drill.index_holder();
      drill.kill({current});
      drill.start({absent});
      drill.declare({current});
      drill.rest();
      drill.hide_entry();
      drill.start({current});
      drill.rest();
      drill.rest();  // a release is proposed every second
      drill.expect_right({0});
      if (!drill.result().empty()) return drill.result();
    }
    return {};
  });
}

// The snapshot's outdated index names no object, so the child's object seems to show nothing.
TEST(LostIndex, OfASnapshotIsNotHiddenByTheRemovalOfAChildsEmptyObject) {
  expect_only_with_bug(SimBug::remove_over_doubt, [] {
    Drill drill({.objects = 2});
    drill.write({0}, 2, 1);
    const MachineId outdated = drill.index_holder();
    drill.kill({outdated});
    const MachineId current = drill.index_holder();
    drill.write({0}, 1);
    drill.snapshot();
    Nodes lost = drill.holders([](Oid oid) { return oid.is_data() && oid.index() == 0; });
    if (std::ranges::count(lost, current) == 0) lost.push_back(current);
    drill.switch_recovery(false);
    drill.kill(lost);
    drill.start({outdated});
    drill.declare(lost);
    drill.drain(lost);
    drill.switch_recovery(true);
    drill.rest();
    drill.trim_unused_piece();
    drill.expect_wrong(0);
    return drill.result();
  });
}

TEST(LostIndex, ErasureCodedZerosStillHideTheSnapshot) {
  expect_only_with_bug(SimBug::zeros_need_index, [] {
    Drill drill({.nodes = 7, .data_strips = 2, .objects = 1});
    drill.write({0, 1, 2});
    drill.snapshot();
    drill.write_zeros();
    Nodes holders;
    while (holders.size() < 2) {
      holders.push_back(drill.index_holder());
      drill.kill({holders.back()});
    }
    drill.declare(holders);
    drill.rest();
    drill.expect_right({0, 1, 2});
    return drill.result();
  });
}

TEST(LostIndex, ACopyFromBeforeTheFirstLossHidesNoneAfterTheSecond) {
  Drill drill({.nodes = 7, .objects = 128});
  drill.write({0});
  const Nodes first = drill.index_holders();
  drill.kill(first);
  drill.declare(first);
  drill.rest();
  const Nodes second = drill.index_holders();
  drill.kill(second);
  drill.start({first[0]});
  drill.declare(second);
  drill.rest();
  drill.expect_wrong(0);
  EXPECT_EQ(drill.result(), "");
}

TEST(LostIndex, ASecondLossDoesNotEndTheRecordOfTheFirst) {
  Drill drill({.nodes = 7, .copies = 1});
  drill.write({0});
  for (int loss = 0; loss < 2; ++loss) {
    Nodes holders;
    while (holders.size() < 2) {
      holders.push_back(drill.first_holder([](Oid oid) { return !oid.is_data(); }));
      drill.kill({holders.back()});
    }
    drill.declare(holders);
    drill.drain(holders);
    drill.rest();
    drill.expect_wrong(0);
  }
  EXPECT_EQ(drill.result(), "");
}

TEST(LostDrives, HadNothingOfAnEntryThatIsCreatedAfterTheirLoss) {
  for (const bool declares_first : {true, false}) {
    Drill drill({.gateways = 3, .drives = 2});
    drill.write({0});
    drill.lose_drives({0, 1});
    if (declares_first) drill.declare_drives();
    drill.snapshot();
    drill.kill({0, 1});
    drill.start({0, 1});
    if (!declares_first) drill.declare_drives();
    drill.write({1});
    drill.expect_right({1});
    EXPECT_FALSE(drill.has_record()) << declares_first;
    EXPECT_EQ(drill.result(), "");
  }
}

// Node 0 loses a drive before recovery has ended, and is then the only replica of some objects.
TEST(LostDrives, ARestartDoesNotPutLaterPeriodsInDoubt) {
  expect_only_with_bug(SimBug::restart_forgets_loss_date, [] {
    Drill drill({.gateways = 1, .drives = 2});
    drill.write({0});
    drill.switch_recovery(false);
    drill.drain({2});
    drill.disconnect(0, 1);
    drill.kill({1});
    drill.kill({0});
    drill.start({0, 1});
    drill.switch_recovery(true);
    drill.rest();
    drill.expect_right({0});
    return drill.result();
  });
}

TEST(LostDrives, OneThatIsMissingAtAStartMayHaveHadWritesAfterAnEarlierLoss) {
  expect_only_with_bug(SimBug::loss_date_covers_later_drive, [] {
    Drill drill({.gateways = 2, .drives = 3});
    drill.lose_drives({0}, 1);
    drill.write({0});
    drill.kill({1});
    drill.write({1});
    drill.kill({0});
    drill.disconnect(0, 2);
    drill.start({0, 1});
    drill.declare_drives();
    drill.switch_recovery(true);
    drill.rest();
    drill.expect_right({});  // the loss is recorded
    return drill.result();
  });
}

TEST(LostDrives, OneThatIsTakenBackDoesNotMakeTheLossOfAnotherLookLater) {
  Drill drill({.nodes = 1, .copies = 1, .drives = 3});
  drill.write({0});
  drill.lose_drives({0}, 1);
  drill.lose_drives({0}, 2);
  drill.snapshot();
  drill.take_back(0, 1);
  drill.declare_drives(true);
  drill.begin_reads();
  EXPECT_FALSE(drill.has_unreadable());
  EXPECT_EQ(drill.result(), "");
}

// Drive 1 of node 0 has outdated copies, and its other drives have the only current ones.
void begin_a_take_back(Drill& drill) {
  drill.write({0});
  drill.lose_drives({0}, 1);
  drill.write({0});
  drill.kill({1});
  drill.begin_take_back(0, 1);
}

TEST(TakeBack, ContinuesAfterAPowerFailure) {
  Drill drill({.gateways = 3, .drives = 3});
  begin_a_take_back(drill);
  drill.cut_power(0);
  drill.start({0});
  EXPECT_FALSE(drill.has_lost_writes(0));
  drill.declare({1});
  drill.switch_recovery(true);
  drill.rest();
  drill.expect_right({0});
  EXPECT_FALSE(drill.has_record());
  EXPECT_EQ(drill.result(), "");
}

std::string lose_the_current_copies(bool while_down) {
  Drill drill({.gateways = 3, .drives = 3});
  begin_a_take_back(drill);
  if (while_down) drill.cut_power(0);
  drill.disconnect(0, 2);
  if (!while_down) drill.cut_power(0);
  drill.start({0});
  drill.declare({1});
  drill.declare_drives(true);
  drill.switch_recovery(true);
  drill.rest();
  drill.expect_wrong(0);
  return drill.result();
}

TEST(TakeBack, OutdatedCopiesAreRecordedIfTheCurrentOnesAreLostFirst) {
  expect_only_with_bug(SimBug::trust_taken_back_drive, [] { return lose_the_current_copies(false); });
  EXPECT_EQ(lose_the_current_copies(true), "");
}

TEST(LostDrives, ThoseOfALostNodeDoNotHoldUpASalvage) {
  Drill drill({.gateways = 2, .copies = 1, .drives = 2});
  drill.write({0});
  drill.lose_drives({0});
  drill.switch_recovery(true);
  drill.kill({0});
  drill.declare({0});
  drill.rest();
  drill.salvage(0, 1);
  EXPECT_EQ(drill.result(), "");
}

TEST(LostIndex, LostWritesThatAreAcceptedDoNotLookLikeAMissingDrive) {
  Drill drill({.nodes = 1, .copies = 1, .drives = 3});
  drill.lose_drives({0}, 1);
  drill.lose_drives({0}, 2);
  drill.declare_drives();
  drill.snapshot();
  drill.write({0}, 1);
  drill.take_back(0, 1);
  drill.declare_drives(true);
  drill.switch_recovery(true);
  drill.rest();
  EXPECT_TRUE(drill.has_record());
  EXPECT_EQ(drill.count_objects([](Oid oid) { return oid.is_data() && oid.index() > 0; }), 0U);
  EXPECT_EQ(drill.result(), "");
}

// Both storage nodes with the index are lost, and so are some objects.
std::string lose_the_index(Drill& drill, std::uint64_t most_objects) {
  Nodes holders;
  while (holders.size() < 2) {
    holders.push_back(drill.first_holder([](Oid oid) { return !oid.is_data() && oid.index() == 0; }));
    drill.kill({holders.back()});
  }
  drill.declare(holders);
  drill.rest();
  drill.expect_wrong(0);
  EXPECT_LE(drill.recorded_bytes(), most_objects * limits::object_size);
  drill.start(holders);
  drill.rest();
  drill.expect_right({0, 1});
  return drill.result();
}

TEST(LostIndex, OfAThinPetabyteCostsOnlyWhatWasInUse) {
  expect_only_with_bug(SimBug::footprint_stays, [] {
    std::string wrong;
    for (const std::uint32_t objects : {21U, 22U}) {  // in one of these, the last object is lost too
      Drill drill({.gateways = 2, .copies = 1, .objects = objects, .size = petabyte});
      drill.write({0});
      wrong += lose_the_index(drill, footprint_step);
    }
    return wrong;
  });
}

TEST(LostIndex, WhatWasWrittenBeforeAVdiHadAFootprintIsFoundByASurvey) {
  Drill drill({.gateways = 2, .copies = 1});
  drill.write({0});
  drill.grow_and_await_footprint(petabyte);
  EXPECT_EQ(lose_the_index(drill, 2 * footprint_step), "");
}

TEST(FullDrive, AFirstWriteThatIsRefusedLeavesNothingToLose) {
  Drill drill({.gateways = 3, .copies = 1});
  drill.write({0}, 1);
  const MachineId other = 1 - drill.first_holder([](Oid oid) { return !oid.is_data(); });
  drill.fill_drive(other);
  drill.write_in_vain();
  drill.kill({other});
  drill.declare({other});
  drill.rest();
  drill.expect_right({1}, 1);
  EXPECT_EQ(drill.result(), "");
}

TEST(FullDrive, ASalvageLeavesTheReserveAloneAndSucceedsWhenThereIsSpace) {
  Drill drill({.gateways = 3, .copies = 1});
  lose_first_node(drill);
  drill.fill_drive(1);
  EXPECT_NE(drill.refusal_of_salvage(0, 1).find("free some"), std::string::npos);
  drill.free_drive(1);
  drill.salvage(0, 1);
  drill.rest();
  drill.expect_right({0});
  EXPECT_EQ(drill.result(), "");
}

// Node 1 has no space for block 5, and is excluded. It keeps the blocks that it has.
void exclude_a_replica(Drill& drill) {
  drill.write({0, 1});
  drill.kill({1});
  drill.write({5});
  drill.fill_drive(1);
  drill.start({1});
  drill.write({5});
}

TEST(FullDrive, AnExcludedReplicaFillsWhatItHasKept) {
  expect_only_with_bug(SimBug::excluded_copy_is_lost, [] {
    Drill drill({.gateways = 3});
    exclude_a_replica(drill);
    drill.kill({0});
    drill.declare({0});
    drill.free_drive(1);
    drill.rest();
    drill.expect_wrong(5);
    drill.expect_right({0, 1});
    drill.start({0});
    drill.rest();
    drill.expect_right({0, 1, 5});
    return drill.result();
  });
}

// Node 0 is excluded after the loss, so its markers are later than anything that could fill it.
TEST(FullDrive, ADriveThatReturnsBesideMarkersFillsTheLossWhenThereIsSpace) {
  expect_only_with_bug(SimBug::marker_hides_returned_copy, [] {
    Drill drill({.gateways = 3, .objects = 8, .drives = 2});
    drill.write({0});
    drill.kill({1});
    drill.write({1});
    drill.fill_drive(0);
    drill.disconnect(0, 1);
    drill.start({1});
    drill.declare_drives();
    drill.start({});
    drill.leave_no_space(0);
    drill.take_back(0, 1);
    drill.free_drive(0);
    drill.rest();
    drill.expect_right({0, 1});
    return drill.result();
  });
}

}  // namespace drills_test

}  // namespace sd::sim::disasters
