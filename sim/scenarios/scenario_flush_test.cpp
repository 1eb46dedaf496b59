// Flushes while replicas of an unflushed write are away.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_flush_test {

using Answer = Scenario::Answer;
constexpr std::uint32_t nodes = 5, objects = 256;
constexpr std::uint32_t client = 0;
constexpr Level without_keepers = keepers_level - 1;  // a replay would hide the planted bug

// Node 1 owns the VDI. `target` is a flushed object that the client's node does not store.
class Cluster : public Scenario {
 public:
  Cluster(Shape shape, bool on_owner) : Scenario(completed(shape)) {
    EXPECT_TRUE(machine(0).order(cluster::SetGrace{600'000}));
    EXPECT_EQ(read(1, 0, 8), Answer::ok);
    EXPECT_EQ(owner(), 1u);
    while (target < objects && (holds(client, target) || holds(1, target) != on_owner)) ++target;
    for (std::uint32_t node = 1; node < nodes && replicas.size() < shape.copies; ++node)
      if (holds(node, target)) replicas.push_back(node);
    overwrite();
    EXPECT_EQ(flush(client), Answer::ok);
    run(seconds(7));
  }

  void overwrite() { EXPECT_EQ(write(client, target * object, 256), Answer::ok); }
  // All nodes lose power soon after a flush was sent. The checkers demand the write if the flush succeeded.
  std::string flush_and_lose_power() {
    wait(ask(OpClass::flush, client, 0, 0), seconds(5));
    power_off_all();
    return settle();
  }

  std::uint32_t target = 0;
  Nodes replicas;  // one more than the object can do without

 private:
  static Shape completed(Shape shape) {
    shape.nodes = nodes;
    shape.objects = objects;
    return shape;
  }
};

const Shape shapes[] = {
    {.copies = 1}, {.copies = 2}, {.copies = 2, .data_strips = 2}, {.copies = 2, .extent_bytes = 64u << 20}};

// A power loss may spare an unsynced write, hence several seeds.
std::string all_replicas_away(Shape shape, bool on_owner) {
  for (; shape.seed <= 4; ++shape.seed) {
    Cluster s(shape, on_owner);
    s.overwrite();
    s.kill(s.replicas);
    if (std::string trouble = s.flush_and_lose_power(); !trouble.empty()) return trouble;
  }
  return "";
}

std::string one_away_and_one_rebooted(bool on_owner, Level release = newest_level) {
  Cluster s({.copies = 2, .release = release}, on_owner);
  s.overwrite();
  s.kill({s.replicas[0]});
  s.cut_power({s.replicas[1]});
  s.start({s.replicas[1]});
  s.run(seconds(3));
  return s.flush_and_lose_power();
}

// Two strips have the flushed write. One of them is late, and the third strip has lost it.
std::string late_strip(bool on_owner) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    Cluster s({.copies = 2, .data_strips = 2, .seed = seed}, on_owner);
    s.machine(client).order(cluster::SwitchRecovery{false});
    s.run(seconds(1));
    s.overwrite();
    s.cut_power({s.replicas[0]});
    EXPECT_EQ(s.flush(client), Answer::ok);
    s.power_off_all();
    for (std::uint32_t node = 0; node < nodes; ++node)
      if (node != s.replicas[1]) s.start({node});
    s.run(seconds(5));
    s.reconnect(client);
    EXPECT_NE(s.wait(s.ask(OpClass::read, client, s.target * Scenario::object, 256), seconds(35)), Answer::unknown);
    s.machine(client).order(cluster::SwitchRecovery{true});
    s.start({s.replicas[1]});
    s.until([&] { return s.redundant(); });
    if (std::string trouble = s.settle(); !trouble.empty()) return trouble;
  }
  return "";
}

TEST(Flush, DoesNotSucceedWithoutTheReplicasOfAWrite) {
  for (const bool on_owner : {false, true}) {
    for (const Shape& shape : shapes) EXPECT_EQ(all_replicas_away(shape, on_owner), "");
    EXPECT_EQ(one_away_and_one_rebooted(on_owner), "");
    EXPECT_EQ(late_strip(on_owner), "");
  }
}

#ifdef SD_SIM_BUGS
TEST(Flush, ThatSkipsAbsentReplicasIsCaught) {
  const auto caught = testing::HasSubstr("a flushed write is gone");
  for (const bool on_owner : {false, true}) {
    for (const Shape& shape : shapes)
      EXPECT_THAT(with_bug(SimBug::flush_skips_absent, [&] { return all_replicas_away(shape, on_owner); }), caught);
    EXPECT_THAT(
        with_bug(SimBug::flush_skips_absent, [&] { return one_away_and_one_rebooted(on_owner, without_keepers); }),
        caught);
    EXPECT_THAT(with_bug(SimBug::flush_skips_absent, [&] { return late_strip(on_owner); }), caught);
  }
}
#endif

Scenario::Nodes index_holders(const Scenario& s) {
  Scenario::Nodes holders;
  for (std::uint32_t node = 0; node < nodes; ++node)
    if (s.holds_index(node)) holders.push_back(node);
  return holders;
}

// The write's own replicas keep running.
std::string index_loses_power(Level release) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    Cluster s({.copies = 2, .release = release, .seed = seed}, false);
    const Scenario::Nodes holders = index_holders(s);
    do ++s.target;
    while (s.holds(holders[0], s.target) || s.holds(holders[1], s.target));
    s.overwrite();
    s.cut_power(holders);
    if (std::string trouble = s.settle(); !trouble.empty()) return trouble;
  }
  return "";
}

// The object is on the index's replicas, which lose power in turn. In between, a write reaches both.
std::string replicas_lose_power_in_turn(Level release) {
  for (std::uint64_t seed = 1; seed <= 16; ++seed) {
    Cluster s({.copies = 2, .release = release, .seed = seed}, false);
    if (s.holds_index(client) || s.holds_index(1)) continue;
    const Scenario::Nodes holders = index_holders(s);
    do ++s.target;
    while (!s.holds(holders[0], s.target) || !s.holds(holders[1], s.target));
    s.machine(client).order(cluster::SwitchRecovery{false});
    s.delay_syncs(holders[1], true);
    for (const std::uint32_t node : holders) {
      s.overwrite();
      s.cut_power({node});
      s.delay_syncs(node, false);
      s.start({node});
      s.until([&] { return s.world().all_up(); });
    }
    s.machine(client).order(cluster::SwitchRecovery{true});
    if (std::string trouble = s.settle(); !trouble.empty()) return trouble;
  }
  return "";
}

TEST(Flush, IsImpliedIfAWriteCouldOutliveItsIndexEntry) {
  for (const auto script : {index_loses_power, replicas_lose_power_in_turn}) {
    EXPECT_EQ(script(newest_level), "");
#ifdef SD_SIM_BUGS
    EXPECT_THAT(with_bug(SimBug::never_write_through, [&] { return script(without_keepers); }),
                testing::HasSubstr("was lost"));
#endif
  }
}

TEST(Flush, EndsWhenAReplicaReturns) {
  for (const bool on_owner : {false, true})
    for (const Shape& shape : shapes) {
      Cluster s(shape, on_owner);
      s.overwrite();
      s.kill(s.replicas);
      const auto flush = s.ask(OpClass::flush, client, 0, 0);
      EXPECT_EQ(s.wait(flush, seconds(10)), Answer::pending);
      s.start(s.replicas);
      EXPECT_EQ(s.wait(flush, seconds(5)), Answer::ok);
      s.power_off_all();
      EXPECT_EQ(s.settle(), "");
    }
}

TEST(Flush, WaitsUntilTheReplicasAreDeclaredLost) {
  for (const bool on_owner : {false, true}) {
    Cluster s({.copies = 2}, on_owner);
    s.overwrite();
    s.kill(s.replicas);
    const auto flush = s.ask(OpClass::flush, client, 0, 0);
    EXPECT_EQ(s.wait(flush, seconds(35)), Answer::pending);
    EXPECT_EQ(s.order(client::RecoverForce{}, client), "");
    EXPECT_EQ(s.wait(flush), Answer::ok) << "the write was replayed";
    EXPECT_EQ(s.read(client, s.target * Scenario::object, 256), Answer::ok);
    EXPECT_EQ(s.trouble(), "");
  }
}

TEST(Flush, WaitsOnlyForObjectsThatItCovers) {
  for (const bool flushed : {false, true}) {
    Cluster s({.copies = 2}, false);
    std::uint32_t other = 0;
    while (!s.holds(client, other)) ++other;
    ASSERT_EQ(s.wait(s.ask(OpClass::fua, client, other * Scenario::object, 8)), Answer::ok);
    if (!flushed) s.overwrite();
    s.kill(s.replicas);
    s.run(seconds(3));
    EXPECT_EQ(s.wait(s.ask(OpClass::fua, client, other * Scenario::object, 8), seconds(5)), Answer::ok);
    EXPECT_EQ(s.wait(s.ask(OpClass::flush, client, 0, 0), seconds(5)), flushed ? Answer::ok : Answer::pending);
    EXPECT_EQ(s.settle(), "");
  }
}

TEST(Flush, OfASnapshotWaitsAsLongAsRequestsDo) {
  Cluster s({.copies = 2, .vdis = 2}, false);
  s.overwrite();
  s.kill(s.replicas);
  const Time began = s.now();
  s.snapshot_disk(0, "early", 1, client);
  EXPECT_TRUE(s.until([&] { return s.state(client).unsealed().empty(); }));
  EXPECT_GE(s.now() - began, seconds(30));
  const auto flush = s.ask(OpClass::flush, client, 0, 0);
  EXPECT_EQ(s.wait(flush, seconds(5)), Answer::pending) << "the write is in the snapshot, and not durable";
  s.start(s.replicas);
  EXPECT_EQ(s.wait(flush, seconds(5)), Answer::ok);
  EXPECT_TRUE(s.until([&] { return s.redundant(); }));
  EXPECT_EQ(s.settle(), "");
}

TEST(Flush, WaitsForAnUnflushedSnapshotAtEveryOwner) {
  for (const bool restarts : {false, true}) {
    Cluster s({.copies = 2, .vdis = 2, .follow_delay = seconds(1)}, false);
    s.overwrite();
    s.kill(s.replicas);
    s.run(seconds(3));  // so the VDI's next entry has never had them as replicas
    s.snapshot_disk(0, "early", 1, client);
    ASSERT_TRUE(s.until([&] { return s.state(client).unsealed().empty(); }));
    if (restarts) {
      s.kill({1});
      s.start({1});
    } else {
      ASSERT_EQ(s.order(client::VdiSet{"vol0", {.pin = s.status(client).id}}, client), "");
      ASSERT_TRUE(s.until([&] { return s.owner() == client; }));
    }
    const auto flush = s.ask(OpClass::flush, client, 0, 0);
    EXPECT_NE(s.wait(flush, seconds(20)), Answer::ok);
    s.start(s.replicas);
    EXPECT_EQ(s.wait(flush), Answer::ok);
    EXPECT_TRUE(s.state(client).unflushed().empty());
    EXPECT_EQ(s.settle(), "");
  }
}

// A deadline in the past would make the real event loop spin.
TEST(Flush, OfASnapshotSetsNoDeadlineWhileItsOwnerHasNoLease) {
  for (Time wait = 0; wait < seconds(1); wait += milliseconds(250)) {  // the flush is retried each second
    Cluster s({.copies = 2, .vdis = 2}, false);
    s.overwrite();
    s.kill(s.replicas);
    s.snapshot_disk(0, "early", 1, client);
    ASSERT_TRUE(s.until([&] { return s.state(client).unsealed().empty(); }));
    s.run(wait);
    s.partition({1}, {0, 2, 3, 4});
    s.run(seconds(10));
    ASSERT_FALSE(s.serves(1));
    EXPECT_GT(s.machine(1).node()->next_deadline(), s.machine(1).local_time() - seconds(1));
  }
}

TEST(Flush, DoesNotCountOnALostDrive) {
  Cluster s({.copies = 2, .disks = 3}, false);
  const std::uint32_t loser = s.replicas[1];
  const auto drive = [&] {
    for (const FileId file : s.disk(loser).files())
      if (file.kind == FileKind::object && file.id == s.object_file(s.target).id) return file.disk;
    return std::uint8_t{0};
  }();
  ASSERT_NE(drive, 0) << "the node stops without its first drive";
  s.overwrite();
  s.kill({s.replicas[0]});
  s.machine(loser).lose_disk(drive);
  s.run(seconds(3));
  EXPECT_EQ(s.wait(s.ask(OpClass::flush, client, 0, 0), seconds(5)), Answer::pending);
  EXPECT_EQ(s.settle(), "");
}

}  // namespace scenario_flush_test
}  // namespace sd::sim
