// The storage nodes lose power while a guest runs on at its gateway (docs/design/flushes.md). Unless a test tells the
// model of the loss, the model demands every acknowledged write.
#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"
#include "sim/scenarios/scenario.hpp"

namespace sd::sim {
namespace scenario_keeper_test {

using Answer = Scenario::Answer;
constexpr std::uint32_t gateway = 3, objects = 8;
const Scenario::Nodes storage{0, 1, 2};

Shape with_gateway(Shape shape = {}) {
  shape.nodes = 4;
  shape.gateways = 1;
  shape.op_timeout = seconds(3600);
  return shape;
}

// Each object gets flushed data, and newer data that are not flushed.
bool write_twice(Scenario& s) {
  return s.write_all(gateway, objects) && s.flush(gateway) == Answer::ok && s.write_all(gateway, objects);
}

const cluster::Keeper& keeper(const Scenario& s, std::uint32_t node = 0) {
  return cluster::keeper_of(s.state(node), s.state(node).find("vol0")->known_as);
}

std::string flush_and_lose_all_power(Scenario& s) {
  if (s.flush(gateway) != Answer::ok) return "the flush failed: " + s.trouble();
  s.power_off_all();
  return s.settle();
}

std::string survive(Shape shape, const std::function<void(Scenario&)>& before = {},
                    const std::function<void(Scenario&)>& after = {}) {
  Scenario s(with_gateway(shape));
  if (!write_twice(s)) return "the writes failed";
  if (before) before(s);
  s.cut_power(storage);
  s.start(storage);
  if (after) after(s);
  if (!s.read_all(gateway)) return "a read failed: " + s.trouble();
  return flush_and_lose_all_power(s);
}

TEST(Keeper, ReplaysWhatTheReplicasHaveLost) {
  expect_only_bug_breaks(SimBug::skip_replay, [] { return survive({}).empty(); });
  EXPECT_EQ(survive({.copies = 2, .data_strips = 2}), "");
  EXPECT_EQ(survive({.copies = 1}), "");
  EXPECT_EQ(survive({.extent_bytes = 64u << 20, .shards = 3}), "");
}

TEST(Keeper, AReplayUndoesNoLaterChange) {
  const auto change = [](Scenario& s) {
    EXPECT_EQ(s.wait(s.ask(OpClass::fua, gateway, 2, 2)), Answer::ok);
    EXPECT_EQ(s.trim(gateway, Scenario::object, 4), Answer::ok);
    EXPECT_EQ(s.write(gateway, 2 * Scenario::object + 4, 8), Answer::ok);
  };
  expect_only_bug_breaks(SimBug::replay_over_durable_write, [&] { return survive({}, change).empty(); });
}

// The guest hangs up while its change, or the reply, is on the way between its node and the owner.
bool replays_around_a_failed_change(OpClass kind, bool is_applied) {
  Scenario s(with_gateway());
  if (s.read(0, 0, 8) != Answer::ok || !write_twice(s)) return false;
  EXPECT_EQ(s.owner(), 0u);
  is_applied ? s.one_way({0}, {gateway}) : s.one_way({gateway}, {0});
  const auto change = s.ask(kind, gateway, 2, 4);
  s.run(milliseconds(50));
  s.reconnect(gateway);
  s.run(milliseconds(50));
  EXPECT_EQ(s.answer(change), Answer::unknown);
  EXPECT_EQ(s.read(0, 0, 8), Answer::ok);
  s.cut_power(storage);
  s.heal_network();
  s.start(storage);
  return s.read_all(gateway) && flush_and_lose_all_power(s).empty();
}

TEST(Keeper, AReplayNeitherUndoesAFailedChangeNorReliesOnIt) {
  for (const OpClass kind : {OpClass::fua, OpClass::fua_zeroes}) {
    expect_only_bug_breaks(SimBug::replay_over_failed_write,
                           [&] { return replays_around_a_failed_change(kind, true); });
    EXPECT_TRUE(replays_around_a_failed_change(kind, false));
  }
}

TEST(Keeper, AReplayUndoesNoWriteOfAnotherNode) {
  const auto write_elsewhere = [](Scenario& s) { EXPECT_EQ(s.wait(s.ask(OpClass::fua, 0, 0, 8)), Answer::ok); };
  expect_only_bug_breaks(SimBug::replay_over_newer_write, [&] { return survive({}, write_elsewhere).empty(); });
}

TEST(Keeper, AReplayLeavesASnapshotAsItWas) {
  const auto snapshot = [](Scenario& s) {
    EXPECT_EQ(s.snapshot_disk(0, "before", 1), "");
    EXPECT_TRUE(s.write_all(gateway, objects));
  };
  EXPECT_EQ(survive({.vdis = 2}, snapshot), "");
  EXPECT_EQ(survive({.copies = 2, .data_strips = 2, .vdis = 2}, snapshot), "");
}

TEST(Keeper, AReplayFollowsAResize) {
  EXPECT_EQ(survive({}, [](Scenario& s) { EXPECT_EQ(s.grow_disk(0, 16), ""); }), "");
}

TEST(Keeper, PowerFailsAgainDuringTheReplay) {
  for (const Time delay : {microseconds(0), microseconds(400), milliseconds(2), milliseconds(20)}) {
    const auto again = [&](Scenario& s) {
      EXPECT_TRUE(s.until([&] { return keeper(s, gateway).replay_due && s.serves(gateway); }));
      s.run(delay);
      s.cut_power(storage);
      s.start(storage);
    };
    EXPECT_EQ(survive({}, {}, again), "") << delay;
  }
}

TEST(Keeper, TheOnlyReplicaWithTheWritesStaysAway) {
  Scenario s(with_gateway());
  ASSERT_TRUE(write_twice(s));
  s.partition({2}, {0, 1, gateway});
  s.cut_power({0, 1});
  s.start({0, 1});
  EXPECT_EQ(s.wait(s.ask(OpClass::flush, gateway, 0, 0), seconds(120)), Answer::ok) << s.troubles();
  EXPECT_TRUE(s.read_all(gateway));
  EXPECT_EQ(s.settle(), "");
}

TEST(Keeper, AReplayWaitsForFreeSpace) {
  Scenario s(with_gateway());
  ASSERT_TRUE(s.write_all(gateway, 1) && s.flush(gateway) == Answer::ok);
  for (std::uint32_t object = 0; object < objects; ++object)
    ASSERT_EQ(s.write(gateway, object * Scenario::object + 256, 256), Answer::ok);
  s.cut_power(storage);
  for (const std::uint32_t node : storage) s.fill_disk_to_reserve(node);
  s.start(storage);
  const auto flush = s.ask(OpClass::flush, gateway, 0, 0);
  EXPECT_EQ(s.wait(flush, seconds(20)), Answer::pending);
  for (const std::uint32_t node : storage) s.empty_disk(node);
  EXPECT_EQ(s.wait(flush), Answer::ok) << s.troubles();
  EXPECT_EQ(s.settle(), "");
}

TEST(Keeper, AFlushInFlightAtTheLossIsRepeated) {
  expect_only_bug_breaks(SimBug::flush_ignores_alarm, [] {
    Scenario s(with_gateway());
    if (!write_twice(s)) return false;
    s.cut_power(storage);
    const auto flush = s.ask(OpClass::flush, gateway, 0, 0);
    s.run(milliseconds(100));
    s.start(storage);
    if (s.wait(flush) != Answer::ok) return false;
    s.power_off_all();
    return s.settle().empty();
  });
}

// The guest resumes its connection, as a mapped device does. Returns the replies to two flushes.
std::pair<Answer, Answer> flush_after_keeper_died(const std::function<void(Scenario&)>& before_loss) {
  Scenario s(with_gateway({.tune = [](Config& config) { config.resumes = true; }}));
  EXPECT_TRUE(write_twice(s));
  before_loss(s);
  s.cut_power(storage);
  s.world().members_lost_power();
  s.start({0, 1, 2, gateway});
  s.run(seconds(1));
  const Answer first = s.flush(gateway);
  s.reconnect(gateway);
  return {first, s.flush(gateway)};
}

void kill_keeper(Scenario& s) { s.kill({gateway}); }

TEST(Keeper, WithoutItTheFlushFailsAndSoDoesItsRetry) {
  const auto both_fail = [] { return flush_after_keeper_died(kill_keeper) == std::pair(Answer::error, Answer::error); };
  expect_only_bug_breaks(SimBug::flush_hides_loss, both_fail);
  expect_only_bug_breaks(SimBug::reconnect_forgets_writes, both_fail);
}

TEST(Keeper, ItsEndAloneCostsNoClientItsConnection) {
  const auto stop = [](Scenario& s) { s.stop({gateway}); };
  const auto die_earlier = [](Scenario& s) {
    kill_keeper(s);
    s.run(seconds(8));
  };
  const auto resign = [](Scenario& s) {
    s.run(seconds(8));
    kill_keeper(s);
  };
  EXPECT_EQ(flush_after_keeper_died(stop), std::pair(Answer::ok, Answer::ok));
  EXPECT_EQ(flush_after_keeper_died(die_earlier), std::pair(Answer::ok, Answer::ok));
  EXPECT_EQ(flush_after_keeper_died(resign), std::pair(Answer::ok, Answer::ok));
}

TEST(Keeper, OneReplicaWithoutPowerRaisesNoAlarm) {
  Scenario s(with_gateway());
  ASSERT_TRUE(write_twice(s));
  s.cut_power({1});
  s.start({1});
  ASSERT_TRUE(s.until([&] { return s.redundant(); }));
  EXPECT_EQ(keeper(s).alarm_at, 0u);
  EXPECT_EQ(s.settle(), "");
}

TEST(Keeper, WritesBeyondItsMemoryAreDurable) {
  const auto write_much = [](Scenario& s) {
    for (std::uint32_t i = 0; i < 16; ++i) EXPECT_EQ(s.write(gateway, 256 * i, 256), Answer::ok);
  };
  EXPECT_EQ(survive({.limits = {.kept_kb = 128}}, write_much), "");
  EXPECT_EQ(survive({.limits = {.kept_kb = 1024}}, write_much), "");
}

TEST(DurableWrites, SurviveAPowerLossOfAllNodesWithoutAFlush) {
  Scenario s(with_gateway());
  const cluster::Vdi& vdi = *s.state(0).find("vol0");
  ASSERT_TRUE(s.machine(0).order(cluster::SetVdi{vdi.disk(), {.durable_writes = true}}));
  s.run(seconds(1));
  ASSERT_TRUE(write_twice(s));
  s.cut_power({0, 1, 2, gateway});
  EXPECT_EQ(s.settle(), "");
}

// A request spans two objects, and both copies of the second are on nodes that are down.
bool waits_for_absent_replicas(OpClass kind,
                               const std::function<void(Scenario&, std::uint64_t first)>& meanwhile = {}) {
  Scenario s({.nodes = 5, .copies = 2, .objects = 64, .op_timeout = seconds(3600)});
  const auto is_away = [&](std::uint32_t object) { return s.holds(3, object) && s.holds(4, object); };
  std::uint32_t object = 1;
  while (object < 63 && (!is_away(object) || is_away(object - 1))) ++object;
  const std::uint64_t first = object * Scenario::object - 8;
  if (s.wait(s.ask(OpClass::fua, 0, first, 16)) != Answer::ok) return false;
  s.run(seconds(8));
  s.kill({3, 4});
  s.run(seconds(3));
  const auto asked = s.ask(kind, 0, first, 16);
  if (s.wait(asked, seconds(60)) != Answer::pending) return false;
  if (meanwhile) meanwhile(s, first);
  s.run(seconds(20));
  s.start({3, 4});
  return s.wait(asked, seconds(10)) == Answer::ok && s.settle().empty();
}

TEST(AbsentReplicas, AGuestWaitsForThem) {
  expect_only_bug_breaks(SimBug::fail_when_away, [] { return waits_for_absent_replicas(OpClass::read); });
  EXPECT_TRUE(waits_for_absent_replicas(OpClass::write));
  EXPECT_TRUE(waits_for_absent_replicas(OpClass::trim));
}

TEST(AbsentReplicas, TheRestOfAWaitingWriteIsAppliedOnce) {
  const auto overwrite = [](Scenario& s, std::uint64_t first) {
    EXPECT_EQ(s.read(1, first, 8), Answer::ok);
    EXPECT_EQ(s.wait(s.ask(OpClass::fua, 1, first, 8)), Answer::ok);
    EXPECT_EQ(s.read(1, first, 8), Answer::ok);
  };
  expect_only_bug_breaks(SimBug::repeat_returned_write,
                         [&] { return waits_for_absent_replicas(OpClass::fua, overwrite); });
}

}  // namespace scenario_keeper_test
}  // namespace sd::sim
