#include "core/cluster/log_test.hpp"
#include "core/cluster/time_text.hpp"

namespace sd::cluster::schedules_test {

using testing::monday_s;

class Schedules : public testing::Log {
 protected:
  void every_minute(std::uint32_t keep, const std::string& destination = {}) {
    ASSERT_EQ(run(SetSchedule{{"auto"}, {"a", "", {keep}, destination}, 60}), Status::ok);
  }
  const Schedule& schedule() const { return state.schedules.at("auto"); }
  std::size_t snapshots() const { return snapshots_of(state, "a").size(); }
  void report(std::size_t position, bool removal, const std::string& error = {}) {
    run(FinishBackup{{"auto"}, schedule().runs.at(position).id, removal, error});
  }
};

TEST_F(Schedules, LeadersWithDifferentClocksRunAPeriodOnce) {
  every_minute(10);
  pass(60);
  run(Tick{monday_s + 50, 0});
  pass(69);
  EXPECT_EQ(snapshots(), 1u);
  pass(1);
  EXPECT_TRUE(has("a@auto-20300107-000100") && has("a@auto-20300107-000200"));
}

TEST_F(Schedules, AnExtraRunIsKeptAsLongAsTheShortestTierKeepsRuns) {
  ASSERT_EQ(run(SetSchedule{{"auto"}, {"a", "", {0, 2, 7}}, hour_s}), Status::ok);
  for (int i = 0; i < 3; ++i) {
    run(RunSchedule{{"auto"}});
    pass(60);
  }
  const std::string second = "a@" + schedule().runs.at(1).tag;
  pass(hour_s);
  EXPECT_EQ(snapshots(), 4u);
  pass(hour_s);
  EXPECT_FALSE(has(second));
}

TEST_F(Schedules, AGroupNoticesAVdiThatTakesTheNameOfAMember) {
  using enum EditGroup::Action;
  const auto outside = [&] { return replacements_outside(state, state.groups.at("g")); };
  ASSERT_EQ(run(EditGroup{create, {"g", {{"a"}}}}), Status::ok);
  ASSERT_EQ(run(RenameVdi{id("a"), "old"}), Status::ok);
  ASSERT_EQ(run(RenameVdi{id("old"), "a"}), Status::ok);
  EXPECT_TRUE(outside().empty());
  ASSERT_EQ(run(RenameVdi{id("a"), "old"}), Status::ok);
  ASSERT_EQ(run(RenameVdi{id("b"), "a"}), Status::ok);
  EXPECT_EQ(outside(), std::vector<std::string>{"a"});
  ASSERT_EQ(run(EditGroup{remove, {"g", {{"a"}}}}), Status::ok);
  EXPECT_TRUE(outside().empty());
}

TEST_F(Schedules, ADamagedBackupReplacesNoOlderOne) {
  every_minute(2, "s3+http://h/b");
  for (std::size_t i = 0; i < 2; ++i) {
    pass(60);
    report(i, false);
  }
  pass(60);
  run(FinishBackup{{"auto"}, schedule().runs.at(2).id, false, {}, {{schedule().runs.at(1).id, {"missing"}}}});
  pass(30);
  restart();
  EXPECT_TRUE(is_restorable(state, schedule().runs.at(0)));
  EXPECT_FALSE(is_restorable(state, schedule().runs.at(1)));
}

TEST_F(Schedules, AClockThatIsSetBackDoesNotStopTheRuns) {
  every_minute(100);
  run(Tick{monday_s - week_s, 0});
  pass(600);
  EXPECT_EQ(snapshots(), 10u);
}

TEST_F(Schedules, MissedPeriodsAreCountedAndMadeUpOnce) {
  every_minute(10);
  run(Tick{monday_s + 600, 0});
  pass(40);
  EXPECT_EQ(snapshots(), 1u);
  EXPECT_EQ(schedule().missed, 9u);
  pass(20);
  EXPECT_EQ(schedule().missed, 0u);
}

TEST_F(Schedules, ForeignAndProtectedSnapshotsStay) {
  every_minute(1);
  run(SnapshotVdi{id("a"), "auto-20300107-000300"});
  pass(60);
  run(DeleteVdi{id("a@auto-20300107-000100")});
  run(SnapshotVdi{id("a"), "auto-20300107-000100"});
  pass(60);
  run(SetVdi{id("a@auto-20300107-000200"), {.is_protected = true}});
  pass(620);
  EXPECT_EQ(snapshots(), 4u);
  run(SetVdi{id("a@auto-20300107-000200"), {.is_protected = false}});
  pass(1);
  EXPECT_EQ(snapshots(), 3u);
  EXPECT_TRUE(has("a@auto-20300107-000100") && has("a@auto-20300107-000300"));
}

TEST_F(Schedules, ASnapshotThatIsNotDurableReplacesNone) {
  every_minute(1);
  pass(60);
  for (int i = 0; i < 60; ++i) run(Tick{state.clock.wall_s + 10, 10'000});
  EXPECT_EQ(snapshots(), 2u);
  EXPECT_TRUE(has("a@auto-20300107-000100"));
}

TEST_F(Schedules, TwoSchedulesOfOneVdiBothRun) {
  every_minute(1);
  run(SetSchedule{{"other"}, {"a", "", {1}}, 60});
  pass(60);
  ASSERT_TRUE(wants_tick(state, {state.clock.wall_s, 100}));
  pass(1);
  EXPECT_EQ(snapshots(), 2u);
  EXPECT_FALSE(wants_tick(state, {state.clock.wall_s, 100}));
}

TEST_F(Schedules, ABackupExpiresOnlyWhenANewerOneIsSaved) {
  every_minute(1, "url");
  pass(60);
  report(0, false);
  pass(600);
  report(1, false, "timeout");
  report(0, true);  // nobody asked for that
  ASSERT_EQ(schedule().runs.size(), 2u);
  EXPECT_EQ(schedule().runs[0].stage, ScheduleRun::Stage::saved);
  EXPECT_EQ(schedule().error, "timeout");
  report(1, false);
  EXPECT_EQ(schedule().runs[0].stage, ScheduleRun::Stage::expired);
  report(0, true);
  EXPECT_EQ(schedule().runs.size(), 1u);
  EXPECT_EQ(snapshots(), 1u);
}

TEST_F(Schedules, ASaveDoesNotHideAFailedRemoval) {
  every_minute(1, "url");
  for (std::size_t i = 0; i < 3; ++i) {
    if (i == 2) report(0, true, "denied");
    pass(60);
    report(i, false);
  }
  EXPECT_EQ(schedule().removal_error, "denied");
}

TEST_F(Schedules, BadPoliciesAreRefused) {
  create(".fs.home", 1);
  expect_refused(SetSchedule{{"s"}, {".fs.home", "", {1}}, 60}, Status::invalid);
  expect_refused(SetVdi{id(".fs.home"), {.is_protected = true}}, Status::invalid);
  expect_refused(SetSchedule{{"s"}, {"a", "", {}}, 60}, Status::invalid);
  expect_refused(SetSchedule{{"s"}, {"a", "", {UINT32_MAX, 2}}, 60}, Status::invalid);
  expect_refused(SetSchedule{{"s"}, {"a", "", {1}}, 0}, Status::invalid);
  expect_refused(SetSchedule{{"s"}, {"a", "", {1}}, 60, 60}, Status::invalid);
  expect_refused(SetSchedule{{"s"}, {"a", "", {1}, "url", "../key"}, 60}, Status::invalid);
  expect_refused(SetSchedule{{"s"}, {"", "g", {1}}, 60}, Status::not_found);
}

// Hourly runs that keep 24 hourly, 7 daily and 4 weekly.
struct HourlyRuns {
  Clock now{monday_s, 0};
  ByTier<Clock> latest{};
  std::vector<TieredRun> runs;
  void run_after(std::uint64_t wall_s, std::uint64_t uptime_s) {
    now = {now.wall_s + wall_s, now.uptime_ms + uptime_s * 1000};
    runs.push_back({now, enter_tiers(latest, now, hour_s)});
    const std::vector<bool> kept = runs_to_keep(runs, {0, 24, 7, 4}, hour_s, now);
    std::erase_if(runs, [&](const TieredRun& each) { return !kept[static_cast<std::size_t>(&each - runs.data())]; });
  }
  std::set<std::uint64_t> ages_in_hours() const {
    std::set<std::uint64_t> ages;
    for (const TieredRun& each : runs) ages.insert(now.ms_since(each.at) / 1000 / hour_s);
    return ages;
  }
};

TEST(RetentionRules, TiersKeepTheirCountsAndJumpsPruneNothing) {
  HourlyRuns history;
  for (int i = 0; i < 10 * 7 * 24; ++i) history.run_after(hour_s, hour_s);
  std::set<std::uint64_t> expected{24, 48, 72, 96, 120, 144, 168, 336, 504};
  for (std::uint64_t age = 0; age < 24; ++age) expected.insert(age);
  EXPECT_EQ(history.ages_in_hours(), expected);
  for (int i = 0; i < 100; ++i) history.run_after(std::uint64_t{400} * day_s, 1);
  EXPECT_EQ(history.ages_in_hours(), expected);
  for (int i = 0; i < 5 * 7 * 24; ++i) history.run_after(hour_s, hour_s);
  EXPECT_LE(history.runs.size(), 24u + 7 + 4);
}

TEST(TimeText, WeeksBeginOnMondayAndDatesFollowTheCalendar) {
  EXPECT_EQ(time_text(Timetable{week_s, 9000, {monday_s - day_s}}.next_s()), "2030-01-07T02:30:00Z");
  EXPECT_EQ(time_text(951'868'799), "2000-02-29T23:59:59Z");
  EXPECT_EQ(time_text(4'107'542'400), "2100-03-01T00:00:00Z");
  EXPECT_EQ(time_text(max_wall_s), "9999-12-31T23:59:59Z");
}

TEST(TimeText, DurationsAreExact) { EXPECT_EQ(duration_text(week_s + 61), "7d1m1s"); }

}  // namespace sd::cluster::schedules_test
