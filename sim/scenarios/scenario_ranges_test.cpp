// Recovery by pool and range: what one failure leaves alone, the order of the work, and failures that never end.
#include <gtest/gtest.h>

#include "core/cluster/history.hpp"
#include "core/health/cluster_check.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_ranges_test {

using Answer = Scenario::Answer;

// On running nodes, for each of the first objects of a VDI.
std::vector<std::uint32_t> copies_of(Scenario& s, std::uint32_t objects, std::uint32_t vdi = 0) {
  std::vector<std::uint32_t> copies(objects);
  const Vid vid = s.state(0).find("vol" + std::to_string(vdi))->vid;
  for (const auto& machine : s.world().nodes)
    if (machine->running())
      NodeInvariants::each_store(*machine->node(), [&](std::uint8_t, const Store& store) {
        for (std::uint32_t index = 0; index < objects; ++index) copies[index] += store.holds(Oid::data(vid, index));
      });
  return copies;
}

bool await_epoch_after(Scenario& s, Epoch epoch) {
  return s.until([&] { return s.state(0).epoch() > epoch; });
}

// --- Pools

TEST(Ranges, APoolRecoversAndSurvivesAnotherLossWhileAScratchPoolIsDead) {
  Scenario s({.nodes = 7,
              .copies = 2,
              .gateways = 2,
              .vdis = 2,
              .objects = 24,
              .labels = "hdd/a hdd/b hdd/c hdd/d ssd/e - -"});
  ASSERT_EQ(s.order(client::PoolSet{"main", true, "hdd"}), "");
  ASSERT_EQ(s.order(client::PoolSet{"scratch", true, "ssd", "", 1}), "");
  ASSERT_EQ(s.order(client::VdiAlterCopy{"vol0", 0, 0, "main"}), "");
  ASSERT_EQ(s.order(client::VdiAlterCopy{"vol1", 1, 0, "scratch"}), "");
  s.run(seconds(2));
  for (const std::uint32_t vdi : {0u, 1u}) ASSERT_TRUE(s.write_all(0, 24, vdi) && s.flush(0, vdi) == Answer::ok);
  const cluster::PoolId main = s.state(0).find("vol0")->pool, scratch = s.state(0).find("vol1")->pool;

  const std::uint64_t period = cluster::current_period(s.state(0), main);
  s.cut_power({4});
  s.run(seconds(5));
  EXPECT_EQ(cluster::current_period(s.state(0), main), period);
  for (const std::uint32_t node : {3u, 2u}) {
    s.cut_power({node});
    s.run(seconds(5));
    EXPECT_TRUE(s.until([&] { return cluster::is_clean(s.state(0), main); })) << s.troubles();
  }
  EXPECT_FALSE(cluster::is_clean(s.state(0), scratch));
  std::string recovering;
  for (const client::Finding& finding : client::check_cluster(s.state(0), s.status(0)).findings)
    if (finding.code == "RECOVERING") recovering += finding.subject.name;
  EXPECT_EQ(recovering, "scratch");
  EXPECT_TRUE(s.read_all(1)) << s.troubles();
  EXPECT_LE(s.state(0).epochs.size(), 3u);

  const Vid frozen = s.state(0).find("vol0")->vid;
  ASSERT_EQ(s.order(client::VdiSnapshot{"vol0", "s"}, 0), "");
  ASSERT_TRUE(s.write_all(0, 24) && s.flush(0) == Answer::ok);
  ASSERT_EQ(s.delete_disk("vol0@s", 0), "");
  EXPECT_TRUE(s.until([&] { return s.objects_on(0, frozen) == 0; }, seconds(120))) << "the snapshot is not reclaimed";
  EXPECT_EQ(s.settle(), "");
}

// --- What a clean range promises

// The first object that two nodes store which are not node 0 and have no index, and these two.
std::pair<std::uint32_t, Scenario::Nodes> object_apart(Scenario& s) {
  for (std::uint32_t index = 0;; ++index) {
    Scenario::Nodes holders;
    for (std::uint32_t node = 1; node < s.world().nodes.size(); ++node)
      if (s.holds(node, index) && !s.holds_index(node)) holders.push_back(node);
    if (holders.size() == 2) return {index, holders};
  }
}

std::string lose_both_replicas_for_a_while() {
  Scenario s({.nodes = 7, .copies = 2, .objects = 64});
  const auto [index, holders] = object_apart(s);
  EXPECT_TRUE(s.write(0, index * Scenario::object, 8) == Answer::ok && s.flush(0) == Answer::ok);
  s.cut_power(holders);
  s.run(seconds(45));
  if (s.state(0).epochs.size() == 1) return "the pool is clean without the object";
  const Vid vid = s.state(0).find("vol0")->vid;
  EXPECT_TRUE(cluster::is_clean(s.state(0), cluster::default_pool, {0, first_position(vid)})) << "the rest waits";
  s.start(holders);
  EXPECT_TRUE(s.until([&] { return s.redundant(); }));
  return s.settle();
}

TEST(Ranges, ARangeStaysOpenWhileAllReplicasOfAnObjectAreAway) {
  expect_only_with_bug(SimBug::survey_without_coverage, lose_both_replicas_for_a_while);
}

TEST(Ranges, AnObjectKeepsItsHistoryWhenOtherRangesAreClean) {
  expect_only_with_bug(SimBug::history_of_other_range, lose_both_replicas_for_a_while);
}

std::string lose_replicas_in_turn() {
  Scenario s({.nodes = 7, .copies = 2, .objects = 64});
  const auto [index, holders] = object_apart(s);
  EXPECT_EQ(s.order(client::DisableRecover{}), "");
  for (const std::uint32_t node : holders) {
    EXPECT_TRUE(s.write(0, index * Scenario::object, 8) == Answer::ok && s.flush(0) == Answer::ok);
    s.cut_power({node});
    s.run(seconds(5));
  }
  if (s.read(0, index * Scenario::object, 8) != Answer::ok) return "the object has a copy, but is not served";
  EXPECT_EQ(s.order(client::EnableRecover{}, 0), "");
  return s.settle();
}

TEST(Ranges, AnObjectThatWasRecoveredOutlivesItsFirstReplicas) {
  expect_only_with_bug(SimBug::losses_add_up, lose_replicas_in_turn);
}

// The replicas are equal, so no owner scans them. A later flush counts on the clean range.
std::string lose_the_owner_before_a_flush() {
  Scenario s({.nodes = 4, .copies = 3, .gateways = 1, .release = keepers_level - 1});  // no recall flushes first
  EXPECT_TRUE(s.write_all(3, 8));
  const Epoch epoch = s.state(0).epoch();
  s.kill({3});
  EXPECT_TRUE(await_epoch_after(s, epoch) && s.until([&] { return s.state(0).epochs.size() == 1; }));
  EXPECT_EQ(s.flush(0), Answer::ok);
  s.power_off_all();
  return s.settle();
}

TEST(Ranges, EqualReplicasAreDurableBeforeTheyAreClean) {
  expect_only_with_bug(SimBug::digest_skips_flush, lose_the_owner_before_a_flush);
}

TEST(Ranges, TheLossOfAnOwnerConcernsThePoolsOfItsVdis) {
  expect_only_with_bug(SimBug::owner_loss_concerns_no_pool, lose_the_owner_before_a_flush);
}

// A trim of one sector copies its piece from the snapshot. The entry that names the copy is delayed.
std::string collect_while_a_copy_is_unnamed() {
  Scenario s({.nodes = 8, .copies = 1, .gateways = 2, .vdis = 2, .objects = 16});
  constexpr std::uint32_t owner = 7;
  EXPECT_TRUE(s.write_all(owner, 16) && s.flush(owner) == Answer::ok);
  EXPECT_EQ(s.snapshot_disk(0, "s", 1), "");
  Scenario::Nodes holders;
  for (std::uint32_t node = 0; node < 6; ++node)
    if (s.holds_index(node)) holders.push_back(node);
  std::uint32_t index = 1;
  while (std::ranges::any_of(holders, [&](auto node) { return s.holds(node, index) || s.holds(node, index, 1); }))
    ++index;
  EXPECT_EQ(std::ranges::count(holders, s.leader()), 0);
  EXPECT_TRUE(s.write(owner, 1, 1) == Answer::ok && s.flush(owner) == Answer::ok);
  s.one_way({owner}, holders);
  const auto trim = s.ask(OpClass::trim, owner, index * Scenario::object + 1, 1);
  s.run(milliseconds(200));
  s.kill({6});
  s.run(seconds(3));
  s.heal_network();
  EXPECT_EQ(s.wait(trim), Answer::ok);
  return s.settle();
}

TEST(Ranges, GarbageCollectionSparesWhatItsOwnerIsAboutToName) {
  expect_only_with_bug(SimBug::collect_without_owner, collect_while_a_copy_is_unnamed);
}

// Only the last VDI has copies that must move, and a short pass of the collector would end before it.
std::string add_a_node_to_many_vdis() {
  constexpr std::uint32_t vdis = 80, objects = 4;
  Scenario s({.nodes = 3, .copies = 2, .vdis = vdis, .objects = objects, .spares = 1});
  const auto fill = [&](std::uint32_t vdi) { return s.write_all(0, objects, vdi) && s.flush(0, vdi) == Answer::ok; };
  const auto vid_of = [&](std::uint32_t vdi) { return s.state(0).find("vol" + std::to_string(vdi))->vid; };
  std::uint32_t last = 0;
  for (std::uint32_t vdi = 1; vdi < vdis; ++vdi) last = vid_of(vdi) > vid_of(last) ? vdi : last;
  EXPECT_TRUE(fill(last));
  EXPECT_EQ(s.order(client::DisableRecover{}, 0), "");
  const Epoch epoch = s.state(0).epoch();
  s.start({2});
  EXPECT_TRUE(await_epoch_after(s, epoch));
  for (std::uint32_t vdi = 0; vdi < vdis; ++vdi) EXPECT_TRUE(vdi == last || fill(vdi));
  EXPECT_EQ(s.order(client::EnableRecover{}, 0), "");
  EXPECT_TRUE(s.until([&] { return s.redundant(); }));
  s.run(seconds(20));
  if (std::ranges::max(copies_of(s, objects, last)) != 2) return "a copy that belongs elsewhere has stayed";
  return s.settle();
}

TEST(Ranges, GarbageCollectionLooksAtAllObjectsAfterAChangeOfTheRing) {
  expect_only_with_bug(SimBug::collect_ignores_ring, add_a_node_to_many_vdis);
}

TEST(Ranges, OtherObjectsStayPeered) {
  Scenario s({.nodes = 7, .copies = 2, .objects = 64});
  ASSERT_TRUE(s.write_all(0, 64) && s.flush(0) == Answer::ok);
  const Epoch epoch = s.state(0).epoch();
  s.cut_power({6});
  ASSERT_TRUE(await_epoch_after(s, epoch) && s.read_all(0));
  EXPECT_TRUE(s.came_by(Probe::object_stays_ready));
  EXPECT_EQ(s.settle(), "");
}

// The next machines of the VDI do not know which replicas have unflushed writes.
std::string flush_after_idling() {
  Scenario s({.nodes = 4, .copies = 2, .limits = {.attached_idle_ms = 100, .kept_ms = 60'000}});
  EXPECT_TRUE(s.write_all(0, 8) && s.flush(0) == Answer::ok);
  s.run(seconds(10));
  for (std::uint32_t node = 0; node < 4; ++node) s.delay_syncs(node, true);
  EXPECT_TRUE(s.write_all(0, 8));
  s.run(seconds(1));
  for (std::uint32_t node = 0; node < 4; ++node) s.delay_syncs(node, false);
  EXPECT_EQ(s.flush(0), Answer::ok);
  s.power_off_all();
  return s.settle();
}

TEST(Ranges, AnIdleVdiIsFlushedBeforeItsMachinesEnd) {
  expect_only_with_bug(SimBug::end_volume_unflushed, flush_after_idling);
}

// --- Order

// Two nodes fail at once. Names the first object that got its third copy while another had only one.
std::string recover_from_two_losses() {
  constexpr std::uint32_t objects = 64;
  Scenario s({.nodes = 7, .copies = 3, .objects = objects, .limits = {.scan_copies = 24}});
  EXPECT_TRUE(s.write_all(0, objects) && s.flush(0) == Answer::ok);
  EXPECT_EQ(s.order(client::DisableRecover{}), "");
  s.cut_power({4, 6});
  EXPECT_TRUE(s.until([&] { return s.state(0).epochs.back().members.size() == 5; }));
  const auto before = copies_of(s, objects);
  EXPECT_GE(std::ranges::count(before, 1u), 4);
  EXPECT_EQ(s.order(client::EnableRecover{}, 0), "");
  std::string wrong;
  EXPECT_TRUE(s.until([&] {
    const auto now = copies_of(s, objects);
    for (std::uint32_t index = 0; index < objects; ++index)
      if (before[index] == 2 && now[index] == 3 && std::ranges::count(now, 1u) > 0) wrong = std::to_string(index);
    return s.state(0).epochs.size() == 1;
  }));
  return wrong + s.settle();
}

TEST(Ranges, ObjectsWithOneCopyGoFirst) { expect_only_with_bug(SimBug::recover_in_any_order, recover_from_two_losses); }

TEST(Ranges, TheLeaderEstimatesTheTimeLeft) {
  Scenario s({.nodes = 4, .copies = 2, .objects = 512, .limits = {.scan_copies = 32}});
  ASSERT_TRUE(s.write_all(0, 512) && s.flush(0) == Answer::ok);
  ASSERT_EQ(s.order(client::SetThrottle{128 << 10, 128 << 10}), "");
  s.cut_power({s.leader() == 3 ? 2u : 3u});
  ASSERT_TRUE(s.until(
      [&] {
        const RecoveryStatus status = s.status(s.leader()).recovery;
        return status.seconds_left && 2 * status.at > status.end;
      },
      seconds(600)));
  const Time began = s.now(), estimate = seconds(*s.status(s.leader()).recovery.seconds_left);
  ASSERT_TRUE(s.until([&] { return s.state(0).epochs.size() == 1; }, seconds(600)));
  EXPECT_LE(s.now() - began, 2 * estimate);
  EXPECT_GE(2 * (s.now() - began), estimate);
}

// --- Drives

std::string lose_a_drive_during_recovery() {
  Scenario s({.nodes = 5, .copies = 3, .disks = 3, .objects = 32});
  EXPECT_TRUE(s.write_all(0, 32) && s.flush(0) == Answer::ok);
  EXPECT_EQ(s.order(client::DisableRecover{}), "");
  const Epoch epoch = s.state(0).epoch();
  s.cut_power({4});
  EXPECT_TRUE(await_epoch_after(s, epoch));
  s.run(seconds(1));
  const Incarnation incarnation = s.status(2).incarnation;
  s.machine(2).lose_disk(1);
  s.run(seconds(5));
  if (!s.serves(2) || s.status(2).incarnation != incarnation) return "the node has stopped";
  EXPECT_TRUE(s.read_all(2) && s.write_all(2, 32)) << s.troubles();
  EXPECT_EQ(s.order(client::EnableRecover{}, 0), "");
  return s.settle();
}

TEST(Ranges, ADriveThatFailsDuringRecoveryLeavesItsNodeRunning) {
  expect_only_with_bug(SimBug::failed_drive_stops_node, lose_a_drive_during_recovery);
}

TEST(Ranges, ADriveWithOnlyCopiesTakesNoOtherObjectWithIt) {
  Scenario s({.nodes = 5, .copies = 1, .disks = 3, .objects = 64, .tune = [](Config& config) {
                config.crowds_drives = false;
              }});
  ASSERT_TRUE(s.write_all(0, 64) && s.flush(0) == Answer::ok);
  const std::uint32_t node = s.holds_index(1) ? 2 : 1;
  s.machine(node).lose_disk(1);
  std::vector<Scenario::Asked> reads;
  for (std::uint32_t index = 0; index < 64; ++index)
    reads.push_back(s.ask(OpClass::read, 0, index * Scenario::object, 8));
  s.run(seconds(38));
  const auto copies = copies_of(s, 64);
  EXPECT_GT(std::ranges::count(copies, 0u), 0);
  for (std::uint32_t index = 0; index < 64; ++index) EXPECT_EQ(s.answer(reads[index]) == Answer::ok, copies[index] > 0);
  EXPECT_TRUE(s.serves(node));
  EXPECT_EQ(s.trouble(), "");
}

std::string flush_after_the_only_copy_has_failed() {
  constexpr std::uint32_t objects = 24;
  Scenario s({.nodes = 3, .copies = 1, .disks = 3, .objects = objects, .release = keepers_level - 1});  // no replay
  EXPECT_TRUE(s.write_all(0, objects) && s.flush(0) == Answer::ok && s.write_all(0, objects));
  const Epoch epoch = s.state(0).epoch();
  s.machine(s.holds_index(1) ? 2 : 1).lose_disk(1);
  EXPECT_TRUE(await_epoch_after(s, epoch));
  return s.flush(0) == Answer::ok ? "the flush has succeeded" : "";
}

TEST(Ranges, AFlushFailsIfAWriteWasOnlyOnAFailedDrive) {
  expect_only_with_bug(SimBug::flush_skips_failed_drive, flush_after_the_only_copy_has_failed);
}

// --- Always something broken

// Drives and nodes fail in turn, each while recovery from the earlier ones has about half of the objects left. A node
// returns when the next one fails. Guests keep reading and writing.
class Failures {
 public:
  static constexpr std::uint32_t vdis = 2, periods = 4;

  explicit Failures(std::uint32_t nodes)
      : nodes_(nodes),
        objects_(5 * nodes),
        s_({.nodes = nodes,
            .copies = 3,
            .disks = 4,
            .vdis = vdis,
            .objects = objects_,
            .lease = seconds(3),
            .lease_margin = milliseconds(500),
            .limits = {.scan_copies = 48, .history_periods = periods},
            .tune = [](Config& config) { config.crowds_drives = false; }}) {
    for (std::uint32_t vdi = 0; vdi < vdis; ++vdi)
      EXPECT_TRUE(s_.write_all(0, objects_, vdi) && s_.flush(0, vdi) == Answer::ok);
    EXPECT_EQ(s_.order(client::SetThrottle{256 << 10, 256 << 10}), "");
  }

  std::string run(std::uint32_t faults) {
    std::uint32_t while_clean = 0;  // one batch of ranges can end recovery, but most faults must interrupt it
    for (std::uint32_t fault = 0; fault < faults; ++fault) {
      const std::string when = " at fault " + std::to_string(fault);
      if (fault > 0 && open_objects() == 0 && ++while_clean > faults / 20) return "recovery has ended" + when;
      strike(fault);
      ask_guests(fault);
      for (const Time limit = s_.now() + seconds(120); open_objects() > vdis * objects_ / 2; s_.run(milliseconds(5)))
        if (s_.now() > limit || !s_.trouble().empty()) return "recovery is stuck" + when + s_.trouble();
      if (s_.state(0).epochs.size() > 3 * periods) return "the history is long" + when;
      if (stored() > vdis * objects_ * 3 * 5 / 4) return "a fifth of the copies is garbage" + when;
    }
    for (const Scenario::Asked& asked : asked_)
      if (s_.wait(asked) != Answer::ok) return "a request has failed" + s_.trouble();
    return s_.settle();
  }

 private:
  void strike(std::uint32_t fault) {
    const std::uint32_t node = 1 + fault * 17 % (nodes_ - 1);
    NodeMachine& machine = s_.machine(node);
    const NodeId id = s_.status(node).id;
    const std::uint64_t applied = s_.state(0).applied;
    if (fault % 2 == 0) {
      machine.lose_disk(machine.disks_in_use().back());
    } else {
      if (away_) s_.start({*away_});
      s_.cut_power({*(away_ = node)});
    }
    EXPECT_TRUE(s_.until([&] { return s_.state(0).member(id)->changed_at > applied; }));
  }
  void ask_guests(std::uint32_t fault) {
    const std::uint32_t vdi = fault % vdis;
    for (std::uint32_t index = fault % 32; index < objects_; index += 32)
      asked_.push_back(
          s_.ask(index / 32 % 2 == 0 ? OpClass::read : OpClass::write, 0, index * Scenario::object, 8, vdi));
    asked_.push_back(s_.ask(OpClass::flush, 0, 0, 0, vdi));
  }
  std::uint32_t open_objects() const {
    std::uint32_t open = 0;
    for (const auto& [name, vid] : s_.state(0).live_disks())
      for (std::uint32_t index = 0; index < objects_; ++index)
        open += !cluster::is_clean(s_.state(0), cluster::default_pool, ObjectRange::of(Oid::data(vid, index)));
    return open;
  }
  std::size_t stored() {
    std::size_t copies = 0;
    for (std::uint32_t vdi = 0; vdi < vdis; ++vdi)
      for (const std::uint32_t count : copies_of(s_, objects_, vdi)) copies += count;
    return copies;
  }

  std::uint32_t nodes_, objects_;
  Scenario s_;
  std::optional<std::uint32_t> away_;
  std::vector<Scenario::Asked> asked_;
};

TEST(Scale, FiftyNodesServeEverythingWhileDrivesAndNodesKeepFailing) { EXPECT_EQ(Failures(50).run(60), ""); }

// Until each node has lost two or three of its four drives. Disabled because it takes three CPU minutes:
// `scripts/test.sh --long` runs it.
TEST(Scale, DISABLED_FiftyNodesOutlastHundredsOfFailures) { EXPECT_EQ(Failures(50).run(240), ""); }

TEST(Scale, NoRangeWaitsForEverBehindMoreUrgentOnes) {
  expect_only_with_bug(SimBug::old_ranges_starve, [] { return Failures(12).run(40); });
}

}  // namespace scenario_ranges_test
}  // namespace sd::sim
