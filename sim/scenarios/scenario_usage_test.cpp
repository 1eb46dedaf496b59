// The reported space of a VDI is what its guests have allocated, whatever happens to the nodes.
#include <gtest/gtest.h>

#include "sim/checkers/usage_checker.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_usage_test {

using Answer = Scenario::Answer;
constexpr std::uint64_t block = limits::block_size;

struct Figures {
  std::uint64_t used = 0, stored = 0;  // blocks
  bool complete = true;
  friend bool operator==(const Figures&, const Figures&) = default;
  friend std::ostream& operator<<(std::ostream& out, const Figures& f) {
    return out << f.used << " used, " << f.stored << " stored" << (f.complete ? "" : ", incomplete");
  }
};

Figures figures_now(Scenario& s, std::optional<std::uint32_t> without = {}) {
  std::uint32_t node = 0;
  while (!s.machine(node).running()) ++node;
  const cluster::Vdi& vdi = *s.state(node).find("vol0");
  client::UsageSurvey survey = survey_now(s.world(), {{vdi.vid}}, without);
  const client::UsageSurvey::Entry& entry = survey.entries[vdi.vid];
  return {entry.used / block, entry.stored / block, survey.covers(redundancy_of(vdi.copies, vdi.policy))};
}

Figures figures(Scenario& s) {
  s.run(milliseconds(300));  // for all nodes to learn the same epoch
  EXPECT_TRUE(s.until([&] { return census_is_over(s.world()); }));
  return figures_now(s);
}

// Nodes that go down keep their share of the data.
void allow_absence(Scenario& s) { EXPECT_EQ(s.order(client::GraceTime{600'000}), ""); }

void stop(Scenario& s, std::uint32_t node) {
  s.stop({node});
  s.run(seconds(1));
}

void start(Scenario& s, const Scenario::Nodes& nodes) {
  s.start(nodes);
  EXPECT_TRUE(s.until([&] { return s.world().all_up(); })) << s.troubles();
}

// Eight objects of one block each, a restart of all nodes, and a trim of two of the blocks.
std::string trim_after_restart() {
  Scenario s({.disks = 2});
  EXPECT_TRUE(s.write_all(0, 8));
  EXPECT_EQ(s.flush(0), Answer::ok);
  s.run(seconds(7));  // a checkpoint, so that no replay reads the metadata
  s.kill({0, 1, 2});
  start(s, {0, 1, 2});
  EXPECT_GE(s.machine(0).usage({}).uncounted, 1u) << "a start does not read the metadata of idle objects";
  EXPECT_EQ(figures(s).used, 8u);
  EXPECT_EQ(s.write(0, 64, 8), Answer::ok);  // this object stays
  EXPECT_EQ(s.trim(0, 0, 8), Answer::ok);
  EXPECT_EQ(s.trim(0, Scenario::object, 8), Answer::ok);
  return s.settle();
}

// Node 2 returns without having caught up. Returns the used blocks.
std::uint64_t used_with_stale_replica() {
  Scenario s({.objects = 16});
  allow_absence(s);
  EXPECT_EQ(s.order(client::DisableRecover{}), "");
  EXPECT_TRUE(s.write_all(0, 1));
  stop(s, 2);
  EXPECT_TRUE(s.write_all(0, 16));
  start(s, {2});
  return figures(s).used;
}

TEST(Usage, FollowsWritesOverwritesAndTrims) {
  Scenario s({});
  ASSERT_TRUE(s.write_all(0, 8));
  EXPECT_EQ(figures_now(s), (Figures{8, 24})) << "data that is only in the journal counts";
  ASSERT_TRUE(s.write_all(1, 8));
  ASSERT_EQ(s.write(0, 0, 512), Answer::ok);
  EXPECT_EQ(figures(s), (Figures{71, 213}));
  ASSERT_EQ(s.trim(0, 0, 256), Answer::ok);
  EXPECT_EQ(figures(s), (Figures{39, 117}));
  EXPECT_EQ(s.settle(), "");
}

TEST(Usage, SurvivesARestart) { EXPECT_EQ(trim_after_restart(), ""); }

TEST(Usage, IgnoresAReplicaThatMissedWrites) { EXPECT_EQ(used_with_stale_replica(), 16u); }

TEST(Usage, IsKnownWhenEveryReplicaMissedWrites) {
  Scenario s({.objects = 16});
  allow_absence(s);
  ASSERT_EQ(s.order(client::DisableRecover{}), "");
  for (std::uint32_t node = 0; node < 3; ++node) {
    stop(s, node);
    const std::uint32_t gateway = (node + 1) % 3;
    for (std::uint64_t i = 0; i < 4; ++i) ASSERT_EQ(s.write(gateway, (4 * node + i) * Scenario::object, 8), Answer::ok);
    start(s, {node});
    EXPECT_EQ(figures(s).used, 4 * (node + 1));
  }
}

TEST(Usage, IsTheSameWithNodesDownUntilNoCopyIsLeft) {
  Scenario s({.nodes = 5, .copies = 2, .objects = 16});
  allow_absence(s);
  ASSERT_TRUE(s.write_all(0, 16));
  s.kill({4});
  EXPECT_EQ(figures_now(s), (Figures{16, 32})) << "before the cluster has noticed";
  s.run(seconds(3));
  EXPECT_EQ(figures(s), (Figures{16, 32}));
  EXPECT_FALSE(figures_now(s, 3).complete);
}

TEST(Usage, StaysTheSameWhileTheOnlyCopiesMove) {
  Scenario s({.copies = 1, .objects = 16});
  ASSERT_TRUE(s.write_all(0, 16));
  ASSERT_EQ(s.order(client::NodeDrain{s.status(2).id, true}), "");
  std::uint64_t most_stored = 0;
  for (int i = 0; i < 400; ++i) {
    s.run(milliseconds(10));
    const Figures now = figures_now(s);
    ASSERT_TRUE(!now.complete || now.used == 16) << now;
    most_stored = std::max(most_stored, now.stored);
  }
  EXPECT_GT(most_stored, 16u) << "copies that await collection take space";
  ASSERT_TRUE(s.until([&] { return s.redundant() && s.world().collected(); }));
  EXPECT_EQ(figures(s), (Figures{16, 16}));
}

TEST(Usage, StaysTheSameDuringAConversion) {
  constexpr std::uint64_t objects = 12, used = objects * limits::blocks_per_chunk;
  Scenario s({.copies = 2, .objects = objects});
  for (std::uint64_t i = 0; i < objects; ++i) ASSERT_EQ(s.write(0, i * Scenario::object, 128), Answer::ok);
  ASSERT_EQ(s.order(client::VdiAlterCopy{"vol0", 3, 0}, 0), "");
  std::uint64_t most_stored = 0;
  for (int i = 0; i < 2000 && s.state(0).find("vol0")->moved < objects; ++i) {
    s.run(milliseconds(10));
    ASSERT_TRUE(s.until([&] { return s.world().all_up(); }));  // and they agree on what has moved
    const Figures now = figures_now(s);
    ASSERT_EQ(now.used, used);
    most_stored = std::max(most_stored, now.stored);
  }
  EXPECT_GT(most_stored, 3 * used) << "objects were stored in both redundancies at once";
  ASSERT_TRUE(s.until([&] { return s.state(0).converting().empty(); }));
  EXPECT_EQ(figures(s), (Figures{used, 3 * used}));
}

void lose_strips(std::uint32_t data, std::uint32_t parity) {
  const std::uint32_t nodes = data + parity;
  Scenario s({.nodes = nodes, .copies = parity + 1, .data_strips = data});
  ASSERT_TRUE(s.write_all(0, 6));                                // one block each
  ASSERT_EQ(s.write(0, 7 * Scenario::object, 256), Answer::ok);  // whole stripes
  const Figures expected{6 + 32, 6 * (1 + parity) + 32 * nodes / data};
  EXPECT_EQ(figures_now(s), expected) << "pending updates count";
  ASSERT_EQ(s.flush(0), Answer::ok);
  for (std::uint32_t node = 0; node < nodes; ++node) EXPECT_EQ(figures_now(s, node), expected) << "without " << node;
  s.cut_power({1});
  s.wipe(1);
  s.run(seconds(3));
  start(s, {1});
  ASSERT_TRUE(s.until([&] { return s.redundant() && s.world().collected(); })) << s.troubles();
  EXPECT_EQ(figures(s), expected) << "a rebuilt strip is as sparse as the lost one";
  EXPECT_EQ(s.settle(), "");
}

TEST(Usage, DoesNotDependOnWhichStripIsMissingOfThree) { lose_strips(2, 1); }
TEST(Usage, DoesNotDependOnWhichStripIsMissingOfSix) { lose_strips(4, 2); }

#ifdef SD_SIM_BUGS
TEST(UsageBugs, AreCaught) {
  EXPECT_TRUE(with_bug(SimBug::count_trimmed_blocks, trim_after_restart).contains("stored bytes"));
  EXPECT_NE(with_bug(SimBug::count_at_stale_replica, [] { return std::to_string(used_with_stale_replica()); }), "16");
  const auto write = [] {
    Scenario s({});
    EXPECT_TRUE(s.write_all(0, 2));
    return s.settle();
  };
  EXPECT_TRUE(with_bug(SimBug::count_at_every_replica, write).contains("used bytes"));
}
#endif

}  // namespace scenario_usage_test
}  // namespace sd::sim
