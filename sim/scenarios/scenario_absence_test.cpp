// What a node's absence costs during the grace time, and what the node may bring back.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/cluster/placement.hpp"
#include "core/node/metrics.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_absence_test {

using Answer = Scenario::Answer;
constexpr std::uint64_t object = Scenario::object;
constexpr Time checkpointed = seconds(7);

enum class End : std::uint8_t { stop, kill, power };

// Of the nodes that run. A node's counts begin at zero when it starts.
struct Cost {
  std::uint64_t copied = 0, records = 0, journal_syncs = 0, objects = 0;
  std::uint64_t drive_operations = 0, messages = 0, bytes = 0;  // these include the cluster log and heartbeats
};

class Cluster : public Scenario {
 public:
  explicit Cluster(const Shape& shape) : Scenario(shape), nodes_(shape.nodes) {
    EXPECT_TRUE(machine(0).order(cluster::SetGrace{600'000}));
    run(milliseconds(500));
  }

  // True once an epoch without the node is clean.
  bool take_away(std::uint32_t node, End end, Time limit = seconds(20)) {
    const NodeId id = status(node).id;
    if (end == End::stop) stop({node});
    if (end == End::kill) kill({node});
    if (end == End::power) cut_power({node});
    const cluster::State& known = state((node + 1) % nodes_);
    return until([&] { return !known.member(id)->up && known.epochs.size() == 1; }, limit);
  }
  bool bring_back(std::uint32_t node) {
    start({node});
    return until([&] { return redundant(); });
  }

  // The cost of an absence in which `meanwhile` happens. It takes the same simulated time however large the VDIs are.
  Cost absence(std::uint32_t node, End end, const std::function<void()>& meanwhile = [] {}) {
    const Time began = now();
    const Cost before = counts(node);
    EXPECT_TRUE(take_away(node, end)) << trouble();
    meanwhile();
    run(std::max(now(), began + seconds(3)) - now());
    EXPECT_TRUE(bring_back(node)) << trouble();
    run(std::max(now(), began + seconds(5)) - now());
    const Cost after = counts(nodes_);
    return {after.copied - before.copied,
            after.records - before.records,
            after.journal_syncs - before.journal_syncs,
            after.objects - before.objects,
            after.drive_operations - before.drive_operations,
            after.messages - before.messages,
            after.bytes - before.bytes};
  }

 private:
  Cost counts(std::uint32_t restarting) {
    Cost sum;
    for (std::uint32_t node = 0; node < nodes_; ++node) {
      const NodeMetrics metrics = machine(node).node()->metrics(machine(node).local_time());
      sum.objects += metrics.store.objects;
      sum.drive_operations += disk(node).stats().operations;
      if (node == restarting) continue;
      sum.copied += metrics.status.recovery.pulled_objects;
      sum.records += metrics.store.records;
      sum.journal_syncs += metrics.store.journal_syncs;
    }
    sum.messages = world().network.stats().deliveries;
    sum.bytes = world().network.stats().bytes;
    return sum;
  }

  std::uint32_t nodes_;
};

std::string changes(const Cost& cost) {
  std::string text;
  for (const auto& [count, what] : {std::pair{cost.copied, " copied, "},
                                    {cost.records, " journal records, "},
                                    {cost.journal_syncs, " journal syncs, "},
                                    {cost.objects, " new objects, "}})
    if (count != 0) text += std::to_string(count) + what;
  return text;
}

// --- Cost

Cost idle_absence(Shape shape, std::uint32_t written, End end, bool of_owner = true) {
  shape.large_stores = true;
  Cluster c(shape);
  EXPECT_TRUE(c.write_all(0, written));
  c.run(milliseconds(shape.limits.kept_ms) + checkpointed);
  return c.absence(of_owner ? c.owner() : (c.owner() + 1) % shape.nodes, end);
}

// Two scans compare the lists of two and of three nodes, of which the owner's own does not travel.
void expect_only_lists(const Cost& cost, const Cost& of_one_object, std::uint64_t objects) {
  constexpr std::uint64_t listed_bytes = 22, lists_sent = 1 + 2;
  EXPECT_EQ(changes(cost), "");
  // The node that starts reads more of a journal that has been used more, but no metadata files.
  EXPECT_LE(cost.drive_operations, of_one_object.drive_operations + 40);
  EXPECT_LE(cost.messages, of_one_object.messages + 30);
  EXPECT_LE(cost.bytes, of_one_object.bytes + objects * listed_bytes * lists_sent + 2000);
}

TEST(Absence, OfAnIdleOwnerCostsOnlyItsLists) {
  for (const End end : {End::stop, End::kill, End::power}) {
    SCOPED_TRACE(static_cast<int>(end));
    expect_only_lists(idle_absence({.objects = 200}, 200, end), idle_absence({.objects = 200}, 1, end), 200);
  }
}

TEST(Absence, OfAnotherNodeCostsTheSame) {
  expect_only_lists(idle_absence({.objects = 200}, 200, End::kill, false),
                    idle_absence({.objects = 200}, 1, End::kill, false), 200);
}

TEST(Absence, AThinVdiCostsWhatExists) {
  const Cost small = idle_absence({.objects = 8}, 3, End::kill);
  expect_only_lists(idle_absence({.objects = limits::max_vdi_size / limits::object_size}, 3, End::kill), small, 0);
}

TEST(Absence, RewritesNothingWithStripsSeveralDrivesOrShortLists) {
  EXPECT_EQ(changes(idle_absence({.release = 4}, 8, End::kill)), "");
  EXPECT_EQ(changes(idle_absence({.copies = 2, .data_strips = 2, .objects = 16}, 16, End::power)), "");
  // Simulated nodes keep moving objects between their drives, and an object that is being moved is peered.
  EXPECT_LE(idle_absence({.disks = 2, .objects = 16, .loops = 2}, 16, End::kill).copied, 3u);
  EXPECT_EQ(changes(idle_absence({.nodes = 4, .objects = 16, .limits = {.known_objects = 3}}, 16, End::stop)), "");
}

TEST(Absence, SnapshotsAndClonesAreLeftAlone) {
  Cluster c({.vdis = 3});
  ASSERT_TRUE(c.write_all(0, 8));
  ASSERT_EQ(c.snapshot_disk(0, "s", 1), "");
  ASSERT_EQ(c.clone_disk(1, "clone", 2), "");
  ASSERT_TRUE(c.write_all(0, 4));
  ASSERT_TRUE(c.write_all(1, 2, 2));
  for (const std::uint32_t node : {0u, 1u, 2u}) {
    c.run(checkpointed);
    EXPECT_EQ(changes(c.absence(node, End::kill)), "") << "node " << node;
  }
  EXPECT_EQ(c.settle(), "");
}

// Returns what was copied.
std::uint64_t absence_with_two_writes(const Shape& shape, End end) {
  Cluster c(shape);
  EXPECT_TRUE(c.write_all(0, 8));
  EXPECT_EQ(c.flush(0), Answer::ok);
  c.run(seconds(1));
  return c
      .absence(0, end,
               [&] {
                 EXPECT_TRUE(c.write_all(1, 2));
                 EXPECT_TRUE(c.read_all(1));
               })
      .copied;
}

TEST(Absence, OnlyWrittenObjectsAreCopied) {
  for (const End end : {End::stop, End::power}) {
    EXPECT_EQ(absence_with_two_writes({}, end), 2u);
    EXPECT_EQ(absence_with_two_writes({.copies = 2, .data_strips = 2}, end), 2u);
  }
}

// The new object is stored elsewhere, so no data object leads the scan to the index.
std::uint64_t copied_after_new_index_entry() {
  Cluster c({.nodes = 5, .objects = 64});
  EXPECT_TRUE(c.write_all(0, 1));
  EXPECT_EQ(c.flush(0), Answer::ok);
  std::uint32_t away = 1, index = 1;
  while (!c.holds_index(away)) ++away;
  while (c.holds(away, index)) ++index;
  return c.absence(away, End::kill, [&] { EXPECT_EQ(c.write(0, index * object, 8), Answer::ok); }).copied;
}

TEST(Absence, AChangedIndexIsCopied) { EXPECT_EQ(copied_after_new_index_entry(), 1u); }

// --- Safety

// The owner is cut off and applies a write alone. The others make an epoch clean without it.
void lose_owner_with_a_write(Cluster& c, std::uint32_t nodes, std::uint64_t sector) {
  Scenario::Nodes others;
  for (std::uint32_t node = 1; node < nodes; ++node) others.push_back(node);
  c.run(checkpointed);
  c.partition({0}, others);
  c.ask(OpClass::write, 0, sector, 8);
  c.run(checkpointed);
  EXPECT_TRUE(c.take_away(0, End::kill));
  c.heal_network();
}

// The device model lets a write without a reply land at any time, so this checks which way the object is copied.
std::string read_then_return(const Shape& shape) {
  Cluster c(shape);
  EXPECT_TRUE(c.write_all(0, 2));
  lose_owner_with_a_write(c, shape.nodes, 0);
  EXPECT_EQ(c.read(1, 0, 8), Answer::ok);
  c.bring_back(0);
  const bool replaced = c.status(0).recovery.pulled_objects == 1;
  return (replaced ? "" : "the scan did not replace the write; ") + c.settle();
}

TEST(Absence, AnUnacknowledgedWriteDoesNotAppearAfterARead) {
  EXPECT_EQ(read_then_return({}), "");
  EXPECT_EQ(read_then_return({.large_stores = true}), "");
}

TEST(Absence, AnotherNodeMayBeDownWhenTheWriteComesBack) {
  Cluster c({.nodes = 5, .copies = 3});
  std::uint32_t index = 0, other = 1;
  while (!c.holds(0, index)) ++index;
  while (!c.holds(other, index)) ++other;
  const std::uint32_t reader = other % 4 + 1;
  ASSERT_TRUE(c.write_all(0, 8));
  lose_owner_with_a_write(c, 5, index * object);
  ASSERT_EQ(c.read(reader, index * object, 8), Answer::ok);
  c.kill({other});
  c.start({0});
  ASSERT_TRUE(c.until([&] { return c.serves(0); }));
  EXPECT_EQ(c.read(reader, index * object, 8), Answer::ok);
  EXPECT_TRUE(c.came_by(Probe::version_superseded));
  EXPECT_EQ(c.settle(), "");
}

// The collector removes a misplaced copy only if the acting replicas have one that is no older.
std::string return_with_a_smaller_share() {
  Cluster c({.nodes = 4});
  const NodeId id = c.status(0).id;
  const Vid vid = c.state(0).find("vol0")->vid;
  std::vector<RingNode> nodes;
  for (const auto& [each, member] : c.state(0).members)
    nodes.push_back({each, member.zone, each == id ? std::uint16_t{1} : member.vnodes});
  const auto keeps = [ring = Ring(nodes), id, vid](std::uint32_t index) {
    return std::ranges::count(ring.locate(Oid::data(vid, index), 3), id) != 0;
  };
  std::uint32_t index = 0;
  while (!c.holds(0, index) || keeps(index)) ++index;
  EXPECT_EQ(c.write(0, index * object, 8), Answer::ok);
  lose_owner_with_a_write(c, 4, index * object);
  EXPECT_TRUE(c.machine(1).order(cluster::SetWeights{{{id, 1}}}));
  c.run(seconds(2));
  EXPECT_TRUE(c.bring_back(0));
  return c.until([&] { return c.objects_on(0, vid) == 0; }, seconds(15)) ? "" : "the copy stays; " + c.trouble();
}

bool is_clean_without_the_only_copy() {
  Cluster c({.copies = 1});
  EXPECT_TRUE(c.write_all(0, 8));
  std::uint32_t holder = 0;
  while (!c.holds(holder, 0)) ++holder;
  return c.take_away(holder, End::kill, seconds(5));
}

TEST(Absence, AnEpochWithoutTheOnlyCopyIsNotClean) { EXPECT_FALSE(is_clean_without_the_only_copy()); }

TEST(Absence, AMisplacedUnacknowledgedWriteIsCollected) { EXPECT_EQ(return_with_a_smaller_share(), ""); }

#ifdef SD_SIM_BUGS
TEST(Absence, PlantedBugsAreCaught) {
  EXPECT_NE(with_bug(SimBug::scan_rewrites, [] { return changes(idle_absence({.release = 4}, 8, End::kill)); }), "");
  EXPECT_EQ(
      with_bug(SimBug::scan_ignores_versions, [] { return std::to_string(absence_with_two_writes({}, End::kill)); }),
      "0");
  EXPECT_EQ(with_bug(SimBug::scan_skips_index, [] { return std::to_string(copied_after_new_index_entry()); }), "0");
  EXPECT_NE(with_bug(SimBug::scan_without_coverage, [] { return is_clean_without_the_only_copy() ? "clean" : ""; }),
            "");
  EXPECT_NE(with_bug(SimBug::keep_outranking, return_with_a_smaller_share), "");
  const auto unacknowledged = [] { return read_then_return({.large_stores = true}); };
  EXPECT_THAT(with_bug(SimBug::keep_superseded, unacknowledged), ::testing::HasSubstr("did not replace"));
  EXPECT_THAT(with_bug(SimBug::stale_version_table, unacknowledged), ::testing::HasSubstr("did not replace"));
}
#endif

}  // namespace scenario_absence_test
}  // namespace sd::sim
