// Nodes stop and start, one, some or all, in any order: nothing acknowledged is lost, and nobody has to be told
// anything.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <numeric>

#include "sim/scenarios/scenario.hpp"

namespace sd::sim {
namespace scenario_restart_test {

using Answer = Scenario::Answer;

// The loss of any single node shows no object as zeros, with two copies or three; and a write then does not make a new,
// empty object.
TEST(Loss, OfAnyNodeLeavesEveryObjectReadable) {
  for (const std::uint32_t copies : {2u, 3u})
    for (std::uint32_t victim = 0; victim < 3; ++victim) {
      Scenario s({.nodes = 3, .copies = copies, .objects = 24});
      ASSERT_TRUE(s.write_all(0, 24));
      s.kill({victim});
      const std::uint32_t other = (victim + 1) % 3;
      EXPECT_TRUE(s.read_all(other)) << s.trouble();
      EXPECT_EQ(s.write(other, 2, 2), Answer::ok);
      EXPECT_TRUE(s.read_all((victim + 2) % 3)) << s.trouble();
      EXPECT_EQ(s.settle(), "") << copies << " copies, without node " << victim;
    }
}

// As many losses as the copies allow for, one after the other, each once the one before has been made good.
TEST(Loss, OfOneNodeAfterTheOtherLosesNothing) {
  Scenario s({.nodes = 5, .copies = 2, .objects = 12});
  ASSERT_TRUE(s.write_all(0, 12));
  for (const std::uint32_t victim : {4u, 3u}) {
    s.cut_power({victim});
    s.run(2 * s.lease_end());
    ASSERT_TRUE(s.until([&] { return s.leader() < 5 && s.state(s.leader()).epochs.size() == 1; }, seconds(120)))
        << s.trouble() << s.troubles();
  }
  EXPECT_TRUE(s.read_all(0)) << s.trouble();
  EXPECT_EQ(s.settle(), "");
}

// More than the copies allow for: exactly what is gone fails, with an error, and never with zeros.
TEST(Loss, OfMoreThanTheCopiesIsSaidAndNeverShownAsZeros) {
  Scenario s({.nodes = 5, .copies = 2, .objects = 16, .op_timeout = seconds(100)});
  ASSERT_TRUE(s.write_all(0, 16));
  ASSERT_EQ(s.flush(0), Answer::ok);
  s.cut_power({3, 4});
  s.wipe(3);
  s.wipe(4);
  std::vector<Scenario::Asked> reads;
  for (std::uint32_t i = 0; i < 16; ++i) reads.push_back(s.ask(OpClass::read, 0, i * Scenario::object, 8));
  s.run(seconds(60));
  for (const auto& each : reads) EXPECT_NE(s.answer(each), Answer::error) << "nothing is declared lost yet";
  ASSERT_EQ(s.order(client::RecoverForce{}, 0), "");
  std::uint32_t good = 0;
  std::uint32_t bad = 0;
  for (const auto& each : reads) {
    const Answer answer = s.wait(each, seconds(120));
    good += answer == Answer::ok;
    bad += answer == Answer::error;
  }
  EXPECT_EQ(s.trouble(), "");
  EXPECT_EQ(good + bad, 16u) << "a request without any answer is no clean report";
  EXPECT_GT(good, 8u) << "objects of the others are not concerned";
}

// The one node that has some objects is away for longer than anybody waits: those fail with an error, the others are
// there, and so are all once it is back.
TEST(Loss, OfTheOnlyCopiesForAWhileHoldsUpExactlyTheirObjects) {
  Scenario s({.nodes = 4, .copies = 1, .objects = 16, .op_timeout = seconds(100)});
  std::uint32_t owner = 0;
  while (!s.holds_index(owner)) ++owner;
  ASSERT_TRUE(s.write_all(owner, 16));
  const std::uint32_t victim = (owner + 1) % 4;
  std::vector<bool> concerned;
  for (std::uint32_t i = 0; i < 16; ++i) concerned.push_back(s.holds(victim, i));
  ASSERT_NE(std::ranges::find(concerned, true), concerned.end());
  s.kill({victim});
  std::vector<Scenario::Asked> reads;
  for (std::uint32_t i = 0; i < 16; ++i) reads.push_back(s.ask(OpClass::read, owner, i * Scenario::object, 8));
  s.run(seconds(60));
  for (std::uint32_t i = 0; i < 16; ++i)
    EXPECT_EQ(s.answer(reads[i]), concerned[i] ? Answer::pending : Answer::ok) << "object " << i << s.trouble();
  EXPECT_TRUE(s.came_by(Probe::peering_fails_waiting));
  s.start({victim});
  for (const auto& each : reads) EXPECT_EQ(s.wait(each), Answer::ok);
  EXPECT_EQ(s.settle(), "");
}

// The index says which objects exist. Without it nothing is zeros, and nothing is written.
TEST(Loss, OfTheIndexForAWhileHoldsUpTheDiskAndShowsNoZeros) {
  Scenario s({.nodes = 5, .copies = 1, .op_timeout = seconds(100)});
  Scenario::Nodes victims;
  std::uint32_t other = 5;
  for (std::uint32_t node = 0; node < 5; ++node)
    if (s.holds_index(node))
      victims.push_back(node);
    else
      other = node;
  ASSERT_EQ(victims.size(), 2u) << "an index is kept in two copies at least";
  ASSERT_TRUE(s.write_all(victims[0], 8));
  s.kill(victims);  // one of them is the owner, so another one has to load the index
  std::vector<Scenario::Asked> asked;
  for (std::uint32_t i = 0; i < 8; ++i)
    asked.push_back(s.ask(i % 4 == 3 ? OpClass::write : OpClass::read, other, i * Scenario::object, 8));
  s.run(seconds(60));
  for (const auto& each : asked) EXPECT_EQ(s.answer(each), Answer::pending) << s.trouble();
  EXPECT_TRUE(s.came_by(Probe::index_page_fails));
  s.start(victims);
  for (const auto& each : asked) EXPECT_EQ(s.wait(each), Answer::ok);
  EXPECT_EQ(s.settle(), "");
}

void cold_start(const std::vector<std::uint32_t>& down, const std::vector<std::uint32_t>& up, bool cleanly) {
  const std::string order = std::string(cleanly ? "stopped " : "cut off ") + std::to_string(down[0]) +
                            std::to_string(down[1]) + std::to_string(down[2]) + ", started " + std::to_string(up[0]) +
                            std::to_string(up[1]) + std::to_string(up[2]);
  Scenario s({.nodes = 3, .copies = 3, .objects = 4});
  ASSERT_TRUE(s.write_all(down[2], 4));
  for (std::uint32_t object = 0; object < 4; ++object)
    ASSERT_EQ(s.write(down[2], object * Scenario::object + 1024, 512), Answer::ok);
  ASSERT_EQ(s.flush(down[2]), Answer::ok);
  for (const std::uint32_t node : down) {
    if (cleanly)
      s.stop({node});
    else
      s.cut_power({node});
    s.run(milliseconds(700));  // what is left may go on, and write
    s.ask(OpClass::write, down[2], 8, 8);
    s.run(milliseconds(700));
  }
  for (const std::uint32_t node : up) {
    s.start({node});
    s.run(s.lease_end() * 2);
  }
  ASSERT_TRUE(s.until([&] { return s.serving() == 3; })) << order << s.trouble();
  ASSERT_TRUE(s.until([&] { return s.redundant(); })) << order << s.trouble();
  std::uint64_t moved = 0;
  for (std::uint32_t node = 0; node < 3; ++node) moved += s.status(node).recovery.pulled_bytes;
  EXPECT_LE(moved, 8 * limits::block_size)
      << order << ": more was copied than the one block that was written while members were away";
  EXPECT_EQ(s.settle(), "") << order;
}

TEST(ColdStart, AfterCleanStopsInEveryOrder) {
  std::vector<std::uint32_t> down{0, 1, 2};
  do {
    std::vector<std::uint32_t> up{0, 1, 2};
    do cold_start(down, up, true);
    while (std::ranges::next_permutation(up).found);
  } while (std::ranges::next_permutation(down).found);
}

TEST(ColdStart, AfterLossesOfPowerInEveryOrder) {
  std::vector<std::uint32_t> down{0, 1, 2};
  do {
    std::vector<std::uint32_t> up{0, 1, 2};
    do cold_start(down, up, false);
    while (std::ranges::next_permutation(up).found);
  } while (std::ranges::next_permutation(down).found);
}

// The power fails when an object is on its member's disk, and the index does not name it yet on its own. It was never
// flushed, and is gone once it was read as zeros: a first write of another place does not bring it back.
TEST(ColdStart, AnObjectThatNoIndexNamesDoesNotComeBack) {
  bool cleared = false;
  for (std::uint64_t seed = 1; seed <= 6 || (!cleared && seed <= 300); ++seed) {
    Scenario s({.nodes = 4, .copies = 1, .seed = seed});
    ASSERT_EQ(s.read(0, 0, 8), Answer::ok);
    Scenario::Nodes names;
    for (std::uint32_t node = 0; node < 4; ++node)
      if (s.holds_index(node)) names.push_back(node);
    const auto one_holds = [&](std::uint32_t object) {
      return std::ranges::any_of(names, [&](std::uint32_t node) { return s.holds(node, object); });
    };
    std::uint32_t index = 0;
    while (index < 7 && one_holds(index)) ++index;
    for (const std::uint32_t node : names) s.delay_syncs(node, true);
    s.ask(OpClass::write, 0, index * Scenario::object, 8);
    s.run(seconds(1));
    s.power_off_all();
    for (const std::uint32_t node : names) s.delay_syncs(node, false);
    s.start({0, 1, 2, 3});
    ASSERT_TRUE(s.until([&] { return s.redundant(); })) << s.trouble();
    EXPECT_EQ(s.read(1, index * Scenario::object, 8), Answer::ok);
    EXPECT_EQ(s.write(1, index * Scenario::object + 64, 8), Answer::ok);
    EXPECT_EQ(s.read(1, index * Scenario::object, 8), Answer::ok) << s.trouble();
    cleared |= s.came_by(Probe::orphan_cleared);
    EXPECT_EQ(s.settle(), "") << "seed " << seed;
  }
  EXPECT_TRUE(cleared);
}

TEST(ColdStart, AFirstWriteThatOnlyOneStripHasKeptIsReplaced) {
  const Scenario::Nodes all{0, 1, 2, 3, 4};
  Scenario s({.nodes = 5, .copies = 2, .data_strips = 2, .objects = 32});
  ASSERT_EQ(s.read(0, 0, 8), Answer::ok);
  const auto strips_beside_index = [&](std::uint32_t object) {
    return std::ranges::count_if(all, [&](std::uint32_t node) { return s.holds_index(node) && s.holds(node, object); });
  };
  std::uint32_t index = 0;
  while (index < 31 && strips_beside_index(index) != 1) ++index;
  const std::uint64_t first = index * Scenario::object;
  for (const std::uint32_t node : all) s.delay_syncs(node, !s.holds_index(node));
  s.ask(OpClass::write, 0, first, 16);
  s.ask(OpClass::flush, 0, 0, 0);
  s.run(seconds(5));
  s.power_off_all();
  for (const std::uint32_t node : all) s.delay_syncs(node, false);
  s.start(all);
  ASSERT_TRUE(s.until([&] { return s.redundant(); })) << s.trouble();
  EXPECT_EQ(s.write(1, first + 64, 8), Answer::ok);
  EXPECT_EQ(s.read(1, first, 128), Answer::ok) << s.trouble();
  EXPECT_TRUE(s.came_by(Probe::first_write_voids));
  EXPECT_EQ(s.settle(), "");
}

TEST(ColdStart, WithOneNodeMissingServesEverything) {
  for (std::uint32_t missing = 0; missing < 3; ++missing) {
    Scenario s({.nodes = 3, .copies = 2});
    ASSERT_TRUE(s.write_all(0, 8));
    ASSERT_EQ(s.flush(0), Answer::ok);
    s.power_off_all();
    s.run(seconds(5));
    s.start({(missing + 1) % 3, (missing + 2) % 3});
    EXPECT_TRUE(s.until([&] { return s.serving() == 2; }));
    EXPECT_TRUE(s.read_all((missing + 1) % 3)) << "without node " << missing << s.trouble();
    EXPECT_TRUE(s.came_by(Probe::peering_patience_over)) << "the missing node may have had what was not flushed";
    EXPECT_EQ(s.settle(), "") << "without node " << missing;
  }
}

// However the nodes are stopped, in whatever order and pace, and whichever majority is started again: it serves all
// that was flushed, and waits for the others no longer than after a loss of power.
std::string stop_all_and_start_a_majority(std::uint64_t seed) {
  Random random(seed);
  const auto shuffled = [&](std::uint32_t nodes) {
    std::vector<std::uint32_t> order(nodes);
    std::iota(order.begin(), order.end(), 0u);
    for (std::size_t i = order.size(); i > 1; --i) std::swap(order[i - 1], order[random.below(i)]);
    return order;
  };
  const auto nodes = static_cast<std::uint32_t>(3 + random.below(2));
  Scenario s(
      {.nodes = nodes, .copies = nodes == 3 ? 2 + static_cast<std::uint32_t>(random.below(2)) : 3, .seed = seed});
  const std::uint64_t rounds = 1 + random.below(3);
  for (std::uint64_t round = 0; round < rounds; ++round) {
    std::string how = "seed " + std::to_string(seed) + ", round " + std::to_string(round) + " of " +
                      std::to_string(nodes) + " nodes:";
    if (!s.until([&] { return s.redundant(); }, seconds(120))) return how + " is not made whole" + s.trouble();
    if (!s.read_all(0) || !s.write_all(0, 6) || s.flush(0) != Answer::ok)
      return how + " cannot be written" + s.trouble();
    const std::uint64_t kinds = random.below(4);  // cleanly, by the process's end, by the power's, mixed
    for (const std::uint32_t node : shuffled(nodes)) {
      const std::uint64_t kind = kinds < 3 ? kinds : random.below(3);
      how += std::string(kind == 0 ? " stop " : kind == 1 ? " kill " : " cut ") + std::to_string(node);
      if (kind == 0)
        s.machine(node).stop();
      else if (kind == 1)
        s.kill({node});
      else
        s.cut_power({node});
      if (const std::uint64_t pace = random.below(3); pace > 0) {
        const Time wait = random.below(pace == 1 ? milliseconds(100) : 3 * s.lease_end());
        s.run(wait);
        how += ", " + std::to_string(wait / milliseconds(1)) + " ms,";
      }
    }
    const auto nobody = [&] {
      for (std::uint32_t node = 0; node < nodes; ++node)
        if (s.machine(node).running()) return false;
      return true;
    };
    if (!s.until(nobody, seconds(30))) return how + " do not stop" + s.troubles();
    auto started = shuffled(nodes);
    started.resize(nodes / 2 + 1);
    for (const std::uint32_t node : started) {
      s.start({node});
      how += " start " + std::to_string(node);
      s.run(random.below(2) * random.below(s.lease_end() * 2));
    }
    const auto all_serve = [&] { return s.serving() == started.size(); };
    if (!s.until(all_serve, seconds(60))) return how + " do not serve" + s.troubles();
    for (const std::uint32_t node : started)
      if (!s.read_all(node)) return how + ": cannot be read through " + std::to_string(node) + s.troubles();
    if (const std::string wrong = s.trouble(); !wrong.empty()) return how + ": " + wrong;
    for (std::uint32_t node = 0; node < nodes; ++node)
      if (std::ranges::find(started, node) == started.end()) s.start({node});
  }
  return s.settle();
}

TEST(ColdStart, OfAnyMajorityAfterAnyStopsServes) {
#ifdef SD_SANITIZES_ADDRESS
  constexpr std::uint64_t usual = 20;  // which take as long as 100 do without
#else
  constexpr std::uint64_t usual = 100;
#endif
  const char* first = std::getenv("SD_STOPS_FIRST");
  const char* runs = std::getenv("SD_STOPS_RUNS");
  const std::uint64_t from = first ? std::stoull(first) : 1;
  for (std::uint64_t seed = from; seed < from + (runs ? std::stoull(runs) : usual); ++seed)
    EXPECT_EQ(stop_all_and_start_a_majority(seed), "") << seed;
}

TEST(PowerLoss, OfAllKeepsWhatWasFlushed) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    Scenario s({.nodes = 3, .copies = 3, .seed = seed});
    ASSERT_TRUE(s.write_all(0, 6));
    ASSERT_EQ(s.flush(1), Answer::ok);  // through another gateway than the writes
    for (std::uint32_t i = 0; i < 6; ++i) s.ask(OpClass::write, 2, i * Scenario::object + 4, 8);
    s.run(milliseconds(3));
    s.power_off_all();
    s.run(seconds(3));
    EXPECT_EQ(s.settle(), "") << "seed " << seed;
  }
}

TEST(Restart, OfEverythingAtOnceKeepsDisksAndTheirNames) {
  Scenario s({.nodes = 3, .copies = 3, .vdis = 2});
  ASSERT_TRUE(s.write_all(0, 4, 0));
  ASSERT_TRUE(s.write_all(1, 4, 1));
  s.kill({0, 1, 2});
  s.run(seconds(1));
  s.start({0, 1, 2});
  ASSERT_TRUE(s.until([&] { return s.serving() == 3; }));
  EXPECT_NE(s.state(2).find("vol0"), nullptr);
  EXPECT_NE(s.state(2).find("vol1"), nullptr);
  EXPECT_EQ(s.state(0).epoch(), s.state(2).epoch());
  EXPECT_EQ(s.settle(), "");
}

TEST(Restart, OfOneNodeAfterTheOtherUnderWritesLosesNothing) {
  Scenario s({.nodes = 3, .copies = 2});
  ASSERT_TRUE(s.write_all(0, 8));
  for (std::uint32_t node = 0; node < 3; ++node) {
    for (std::uint32_t i = 0; i < 8; ++i) s.ask(OpClass::write, (node + 1) % 3, i * Scenario::object, 8);
    s.stop({node});
    for (std::uint32_t i = 0; i < 8; ++i) s.ask(OpClass::write, (node + 2) % 3, i * Scenario::object + 4, 8);
    s.run(seconds(1));
    s.start({node});
    ASSERT_TRUE(s.until([&] { return s.redundant(); }, seconds(120))) << s.trouble();
  }
  EXPECT_EQ(s.settle(), "");
}

TEST(Restart, BackAtOnceUnderTheSameIdentity) {
  Scenario s({.nodes = 3, .copies = 3});
  ASSERT_TRUE(s.write_all(0, 4));
  const NodeId before = s.status(2).id;
  s.kill({2});
  s.start({2});
  ASSERT_TRUE(s.until([&] { return s.serves(2); }));
  EXPECT_EQ(s.status(2).id, before);
  EXPECT_EQ(s.state(0).members.size(), 3u);
  EXPECT_EQ(s.settle(), "");
}

TEST(RestartedLeader, StampsTheFirstCommandWithTheTime) {
  constexpr std::uint64_t wall_s = 1'900'000'000;
  Scenario s({});
  s.power_off_all();
  for (std::uint32_t node = 0; node < 3; ++node) {
    s.machine(node).set_wall_clock(seconds(wall_s));
    s.slow_links(node, 100);
  }
  s.start({0, 1, 2});
  std::uint32_t leader = 0;
  ASSERT_TRUE(s.until([&] { return s.status(leader = (leader + 1) % 3).leader; }));
  ASSERT_LT(s.state(leader).level, protection_level) << "it has not applied its log yet";
  ASSERT_TRUE(s.machine(leader).order(cluster::SetGrace{12'345}));
  ASSERT_TRUE(s.until([&] { return s.state(leader).grace_ms == 12'345; }));
  EXPECT_GE(s.state(leader).clock.wall_s, wall_s);
}

}  // namespace scenario_restart_test
}  // namespace sd::sim
