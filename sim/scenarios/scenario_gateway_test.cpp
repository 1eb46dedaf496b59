// Gateways: several for one disk, and what becomes of a write when one dies in the middle of it.
#include <gtest/gtest.h>

#include "core/base/sim_bug_list.hpp"
#include "sim/scenarios/scenario.hpp"

namespace sd::sim {
namespace scenario_gateway_test {

using Answer = Scenario::Answer;

// The gateway dies after each single effect of a write in turn: the write then happened on every copy or on none, and
// reads agree.
void die_in_mid_write(std::uint32_t gateway, bool power) {
  for (std::uint32_t effects = 0; effects < 24; ++effects) {
    Scenario s({.nodes = 3, .copies = 3});
    ASSERT_TRUE(s.write_all(0, 2));
    ASSERT_EQ(s.read(1, 0, 8), Answer::ok);
    s.kill_after(gateway, effects, power);
    s.ask(OpClass::write, gateway, 0, 16);
    s.ask(OpClass::write, gateway, Scenario::object - 4, 8);  // over a boundary: two objects
    s.run(milliseconds(60));
    ASSERT_FALSE(s.machine(gateway).running());
    const std::uint32_t other = gateway == 1 ? 2 : 1;
    EXPECT_EQ(s.read(other, 0, 16), Answer::ok);
    EXPECT_EQ(s.read(3 - gateway - other, 0, 16), Answer::ok);
    EXPECT_EQ(s.settle(), "") << "after " << effects << " effects";
  }
}
TEST(GatewayDeath, OfTheOwnerInMidWriteLeavesEqualCopies) { die_in_mid_write(0, false); }
TEST(GatewayDeath, OfAnotherGatewayInMidWriteLeavesEqualCopies) { die_in_mid_write(1, false); }
TEST(GatewayDeath, WithItsPowerInMidWriteLeavesEqualCopies) { die_in_mid_write(0, true); }

// The first write of an object also names it in the index; no crash point may leave one without the other in sight.
TEST(GatewayDeath, InAFirstWriteNeverShowsHalfOfIt) {
  for (std::uint32_t effects = 0; effects < 24; ++effects) {
    Scenario s({.nodes = 3, .copies = 2});
    ASSERT_EQ(s.read(0, 0, 8), Answer::ok);
    s.kill_after(0, effects);
    const auto first = s.ask(OpClass::write, 0, 3 * Scenario::object, 8);
    s.run(milliseconds(60));
    EXPECT_EQ(s.read(1, 3 * Scenario::object, 8), Answer::ok);
    EXPECT_EQ(s.read(2, 3 * Scenario::object, 8), Answer::ok);
    s.start({0});
    (void)first;
    EXPECT_EQ(s.settle(), "") << "after " << effects << " effects";
  }
}

// One stripe of a 2:1 disk, which node 0 owns and has written whole.
struct Stripe : Scenario {
  static constexpr std::uint32_t sectors = 128;
  Stripe() : Scenario({.nodes = 3, .copies = 2, .data_strips = 2}) {
    EXPECT_EQ(write(0, 0, sectors), Answer::ok);
    EXPECT_EQ(flush(0), Answer::ok);
  }
  // To the first block of that data strip: both change the same block of parity.
  void write_to(std::uint32_t strip) { ask(OpClass::write, 0, strip * sectors / 2, 8); }
  // It is read without the dead one, so from parity if that had data; at last all strips are compared.
  std::string after_death_of(std::uint32_t dead) {
    heal_network();
    EXPECT_EQ(read((dead + 1) % 3, 0, sectors), Answer::ok);
    return settle();
  }
};

// Each of the two other members has got none, one or both of two writes when one of the three loses its power.
TEST(WriteHole, IsNotLeftWhateverFragmentsArrived) {
  for (std::uint32_t n = 0; n < 27; ++n) {
    const std::uint32_t dead = n % 3, got[] = {n / 3 % 3, n / 9};
    Stripe s;
    for (std::uint32_t write = 0; write < 2; ++write) {
      for (const std::uint32_t member : {1u, 2u})
        if (got[member - 1] == write) s.one_way({0}, {member});
      s.write_to(write);
      s.run(milliseconds(10));
    }
    s.cut_power({dead});
    EXPECT_EQ(s.after_death_of(dead), "") << "node " << dead << " dies; the others got " << got[0] << ", " << got[1];
  }
}

TEST(WriteHole, IsNotLeftWhereverANodeDies) {
  for (std::uint32_t dead = 0; dead < 3; ++dead)
    for (std::uint32_t effects = 0; effects < (dead == 0 ? 20 : 8); ++effects) {
      Stripe s;
      s.kill_after(dead, effects);
      s.write_to(0);
      s.write_to(1);
      s.run(milliseconds(60));
      EXPECT_EQ(s.after_death_of(dead), "") << "node " << dead << " dies after " << effects << " effects";
    }
}

// Each node owns a 2:1 disk, and has room for four pending writes.
struct LittleRoom : Scenario {
  explicit LittleRoom(Level release = newest_level)
      : Scenario({.nodes = 3,
                  .copies = 2,
                  .data_strips = 2,
                  .vdis = 3,
                  .limits = {.pending_updates = 4},
                  .release = release}) {
    for (const std::uint32_t node : {0u, 1u, 2u}) {
      EXPECT_TRUE(write_all(node, 4, node));
      EXPECT_EQ(owner(node), node);
      run(seconds(1));  // it is settled: nobody is refused, and no window shrinks
    }
  }
  // Whole stripes: nothing is read first.
  Asked write_stripe(std::uint32_t node, std::uint32_t index) {
    return ask(OpClass::write, node, index * object, Stripe::sectors, node);
  }
};

// Each owner's writes reach its own node first, and fill it.
bool owners_that_fill_their_own_room_get_on() {
  LittleRoom s;
  s.partition({0}, {1, 2});
  s.partition({1}, {2});
  std::vector<Scenario::Asked> writes;
  for (std::uint32_t i = 0; i < 12; ++i) writes.push_back(s.write_stripe(i % 3, i / 3));
  s.run(milliseconds(20));
  s.heal_network();
  const auto done = [&](const Scenario::Asked& write) { return s.answer(write) == Answer::ok; };
  return s.until([&] { return std::ranges::all_of(writes, done); }, seconds(20)) && s.settle().empty();
}

// Recovery is off, and an owner dies with as many writes pending as its members have room for.
bool others_write_after_an_owner_left_the_room_full() {
  LittleRoom s(keepers_level - 1);  // the flush that ends a dead keeper's term would free the room too
  EXPECT_EQ(s.order(client::DisableRecover{}), "");
  s.one_way({1, 2}, {0});
  for (std::uint32_t index = 0; index < 4; ++index) s.write_stripe(0, index);
  s.run(milliseconds(20));
  s.kill({0});
  s.heal_network();
  return s.wait(s.write_stripe(1, 0), seconds(20)) == Answer::ok;
}

TEST(PendingRoom, IsGivenUpByWritesThatWaitForEachOther) {
  EXPECT_TRUE(owners_that_fill_their_own_room_get_on());
#ifdef SD_SIM_BUGS
  planted_bug = SimBug::keep_pending_room;
  EXPECT_FALSE(owners_that_fill_their_own_room_get_on()) << "this is what the test is to notice";
  planted_bug = SimBug::count;
#endif
}

TEST(PendingRoom, ThatADeadOwnerTookIsFreedThoughRecoveryIsOff) {
  EXPECT_TRUE(others_write_after_an_owner_left_the_room_full());
#ifdef SD_SIM_BUGS
  planted_bug = SimBug::left_pending_untold;
  EXPECT_FALSE(others_write_after_an_owner_left_the_room_full()) << "this is what the test is to notice";
  planted_bug = SimBug::count;
#endif
}

TEST(Gateways, TwoThatWriteOneDiskDoNotUndoEachOther) {
  Scenario s({.nodes = 3, .copies = 3});
  for (std::uint32_t round = 0; round < 40; ++round) {
    for (std::uint32_t node = 0; node < 3; ++node) {
      s.ask(OpClass::write, node, round % 5, 4);  // the same sectors, and
      // neighbours inside one block: each read, changed and written back
      s.ask(OpClass::write, node, 16 + node * 2, 2);
      s.ask(OpClass::read, node, 0, 32);
    }
    s.run(microseconds(700));
  }
  EXPECT_EQ(s.settle(), "");
}

// Node 0 owns the disk; nodes 3 and 4 store nothing.
struct Forwarding : Scenario {
  explicit Forwarding(Time lease = seconds(3), Level release = newest_level)
      : Scenario({.nodes = 5, .copies = 3, .gateways = 2, .lease = lease, .release = release}) {
    for (const std::uint32_t node : {0u, 3u, 4u}) EXPECT_EQ(write(node, 0, 8), Answer::ok);
  }
  // Members forget whose the writes so far were; then they are asked anew.
  void bury(std::uint32_t gateway) {
    for (std::size_t i = 0; i < 2 * max_recent; ++i) ASSERT_EQ(write(gateway, 0, 8), Answer::ok);
    restart(leader() == 1 ? 2 : 1);
  }
  void restart(std::uint32_t node) {
    kill({node});
    start({node});
    EXPECT_TRUE(until([&] { return serves(node); }));
  }
};

TEST(ForwardedWrite, ThatWasLostFailsIfOnlyASnapshotIsLeftOfItsDisk) {
  Forwarding s;
  const std::uint32_t other = s.leader() == 4 ? 1 : 4;
  s.one_way({3}, {0});
  const auto lost = s.ask(OpClass::write, 3, 8, 8);
  s.run(milliseconds(5));
  s.reject({3}, {0});
  s.run(milliseconds(5));
  s.heal_network();
  EXPECT_EQ(s.order(client::VdiSnapshot{"vol0", "kept"}, other), "");
  EXPECT_EQ(s.order(client::VdiDelete{"vol0", true}, other), "");
  EXPECT_NE(s.wait(lost, seconds(15)), Answer::pending);
}

TEST(ForwardedWrite, ThatFindsNoMemoryAtTheOwnerComesAgain) {
  Scenario s({.nodes = 3, .copies = 3, .limits = {.forwarded_kb = 16}});
  ASSERT_TRUE(s.write_all(0, 1));
  s.run(seconds(7));  // no keeper is left to recall
  s.slow_links(0, 20);
  std::vector<Scenario::Asked> writes;
  for (std::uint32_t i = 0; i < 16; ++i) writes.push_back(s.ask(OpClass::fua, 1 + i % 2, i * 8, 8));
  std::uint64_t most = 0;
  EXPECT_TRUE(s.until([&] {
    most = std::max(most, s.status(0).requests);
    return std::ranges::all_of(writes, [&](const auto& write) { return s.answer(write) == Answer::ok; });
  }));
  EXPECT_EQ(most, 2u);
  EXPECT_EQ(s.settle(), "");
}

TEST(ForwardedWrite, ThatWasLostWithAConnectionAndOvertakenDoesNotFail) {
  Forwarding s;
  s.one_way({3}, {0});
  const auto lost = s.ask(OpClass::write, 3, 8, 8);
  s.run(milliseconds(5));
  s.reject({3}, {0});
  s.run(milliseconds(5));
  s.heal_network();
  s.run(milliseconds(300));
  s.bury(3);
  EXPECT_EQ(s.wait(lost), Answer::ok);
  EXPECT_EQ(s.settle(), "");
}

TEST(ForwardedWrite, ThatAnEarlierProcessCarriedOutIsKnownThoughMembersForgetIt) {
  // The lease outlasts the pause: a gateway that is removed drops its requests. Later levels keep the record.
  Forwarding s(seconds(15), retries_level - 1);
  s.one_way({0}, {3});
  const auto unanswered = s.ask(OpClass::write, 3, 0, 8);
  s.run(milliseconds(20));
  EXPECT_EQ(s.read(0, 0, 8), Answer::ok);
  s.reject({0}, {3});  // the answer is lost
  s.pause(3, seconds(10));
  s.restart(0);
  s.bury(4);
  s.heal_network();
  EXPECT_EQ(s.answer(unanswered), Answer::pending);
  EXPECT_EQ(s.wait(unanswered), Answer::ok);
  EXPECT_EQ(s.settle(), "");
}

TEST(Gateways, AnOwnersDeathUnlocksItsDiskWithoutAnOperator) {
  for (std::uint32_t victim = 0; victim < 3; ++victim) {
    Scenario s({.nodes = 3, .copies = 3});
    ASSERT_TRUE(s.write_all(victim, 2));
    ASSERT_EQ(s.owner(), victim);
    s.cut_power({victim});
    EXPECT_EQ(s.write((victim + 1) % 3, 0, 8), Answer::ok);
    EXPECT_EQ(s.owner(), (victim + 1) % 3);
    EXPECT_EQ(s.settle(), "");
  }
}

// A write forwarded to an owner that dies is repeated to the next one, and takes effect once although the first may
// have carried it out.
TEST(Gateways, AForwardedWriteHappensOnceWhenItsOwnerDies) {
  for (std::uint32_t effects = 0; effects < 24; ++effects) {
    Scenario s({.nodes = 3, .copies = 3});
    ASSERT_TRUE(s.write_all(0, 1));
    ASSERT_EQ(s.read(1, 0, 8), Answer::ok);
    s.kill_after(0, effects);
    const auto forwarded = s.ask(OpClass::write, 1, 0, 8);
    s.run(milliseconds(60));
    EXPECT_EQ(s.write(2, 0, 4), Answer::ok);
    EXPECT_EQ(s.wait(forwarded), Answer::ok);
    EXPECT_EQ(s.read(2, 0, 8), Answer::ok);
    EXPECT_EQ(s.settle(), "") << "after " << effects << " effects";
  }
}

TEST(Gateways, ANodeThatStoresNothingServesDisksAndMayDie) {
  Scenario s({.nodes = 4, .copies = 2, .gateways = 1});
  ASSERT_TRUE(s.write_all(3, 8));
  for (std::uint32_t i = 0; i < 8; ++i) s.ask(OpClass::write, 3, i * Scenario::object, 16);
  s.run(microseconds(300));
  s.kill({3});
  EXPECT_TRUE(s.read_all(0)) << s.trouble();
  EXPECT_EQ(s.settle(), "");
}

// Gray failure: one machine's disk, or links, a thousand times slower than usual. Disks whose data lie elsewhere do not
// notice.
TEST(GrayFailure, OfADiskLeavesOthersTheirSpeed) {
  Scenario s({.nodes = 4, .copies = 1, .vdis = 1});
  ASSERT_TRUE(s.write_all(0, 8));
  std::vector<std::uint32_t> elsewhere;
  for (std::uint32_t i = 0; i < 8; ++i)
    if (!s.holds(3, i)) elsewhere.push_back(i);
  ASSERT_GE(elsewhere.size(), 3u);
  s.disk(3).config.slow_factor = 1000;
  s.run(milliseconds(500));
  for (int round = 0; round < 20; ++round)
    for (const std::uint32_t i : elsewhere) {
      const Time began = s.now();
      ASSERT_EQ(s.wait(s.ask(OpClass::write, 0, i * Scenario::object, 8), seconds(10)), Answer::ok) << s.trouble();
      EXPECT_LT(s.now() - began, milliseconds(20)) << "object " << i;
    }
  EXPECT_EQ(s.settle(), "");
}

TEST(GrayFailure, OfLinksLeavesOthersTheirSpeed) {
  Scenario s({.nodes = 4, .copies = 1, .vdis = 1});
  ASSERT_TRUE(s.write_all(0, 8));
  s.slow_links(3, 1000);
  s.run(milliseconds(500));
  for (std::uint32_t i = 0; i < 8; ++i) {
    if (s.holds(3, i)) continue;
    const Time began = s.now();
    ASSERT_EQ(s.wait(s.ask(OpClass::read, 0, i * Scenario::object, 8), seconds(10)), Answer::ok) << s.trouble();
    EXPECT_LT(s.now() - began, milliseconds(20)) << "object " << i;
  }
  EXPECT_EQ(s.settle(), "");
}

// Megabytes wait for the path to one node, seconds of them; its lease is a second. Whoever it is, it lives and is
// heard.
TEST(GrayFailure, OfBandwidthCostsNobodyTheLease) {
  for (std::uint32_t role = 0; role < 3; ++role) {  // the leader, the owner, neither
    Scenario s({.nodes = 3, .copies = 3});
    const std::uint32_t leader = s.leader();
    const std::uint32_t owner = (leader + 1) % 3;
    ASSERT_TRUE(s.write_all(owner, 8));
    ASSERT_EQ(s.owner(), owner);
    const std::uint32_t narrow = (leader + role) % 3;
    ASSERT_EQ(s.order(client::ClusterSideline{false}), "");  // so that only a removal can begin an epoch
    s.narrow_links(narrow, 1000);
    std::vector<Scenario::Asked> asked;
    for (std::uint32_t i = 0; i < 96; ++i)
      asked.push_back(s.ask(OpClass::write, i % 3, i % 8 * Scenario::object + i / 8 * 128, 128));
    const Epoch epoch = s.state(leader).epoch();
    EXPECT_FALSE(s.until([&] { return s.serving() < 3 || s.state(leader).epoch() != epoch; }, seconds(6)))
        << "role " << role << s.troubles();
    for (const auto& each : asked) ASSERT_EQ(s.wait(each), Answer::ok) << "role " << role << s.trouble();
    EXPECT_EQ(s.state(leader).epoch(), epoch) << "role " << role;
    EXPECT_EQ(s.settle(), "") << "role " << role;
  }
}

}  // namespace scenario_gateway_test
}  // namespace sd::sim
