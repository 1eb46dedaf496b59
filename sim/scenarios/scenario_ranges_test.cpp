// Recovery by pool and range: what one failure leaves alone, the order of the work, and failures that never end.
#include <gtest/gtest.h>

#include "core/cluster/history.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_ranges_test {

using Answer = Scenario::Answer;

void expect_only_with_bug([[maybe_unused]] SimBug bug, const std::function<std::string()>& script) {
  EXPECT_EQ(script(), "");
#ifdef SD_SIM_BUGS
  EXPECT_NE(with_bug(bug, script), "");
#endif
}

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
  ASSERT_EQ(s.order(client::PoolSet{"scratch", true, "ssd"}), "");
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
  EXPECT_TRUE(s.read_all(1)) << s.troubles();
  EXPECT_LE(s.state(0).epochs.size(), 3u);
  EXPECT_EQ(s.settle(), "");
}

// --- Order

// Two nodes fail at once. Names the first object that got its third copy while another had only one.
std::string recover_from_two_losses() {
  constexpr std::uint32_t objects = 64;
  Scenario s({.nodes = 7, .copies = 3, .objects = objects, .limits = {.scan_copies = 24}});
  EXPECT_TRUE(s.write_all(0, objects) && s.flush(0) == Answer::ok);
  EXPECT_EQ(s.order(client::DisableRecover{}), "");
  s.cut_power({5, 6});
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
  Scenario s({.nodes = 4, .copies = 2, .objects = 128, .limits = {.scan_copies = 16}});
  ASSERT_TRUE(s.write_all(0, 128));
  ASSERT_EQ(s.order(client::SetThrottle{8 << 10, 8 << 10}), "");
  s.cut_power({s.leader() == 3 ? 2u : 3u});
  ASSERT_TRUE(s.until(
      [&] {
        const RecoveryStatus status = s.status(s.leader()).recovery;
        return status.seconds_left && 3 * status.at > status.end;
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

// Reads of what is gone must fail: the checker would notice zeros.
std::string lose_only_copies() {
  constexpr std::uint32_t objects = 24;
  Scenario s({.nodes = 3, .copies = 1, .disks = 3, .objects = objects});
  EXPECT_TRUE(s.write_all(0, objects) && s.flush(0) == Answer::ok);
  const std::uint32_t node = s.holds_index(1) ? 2 : 1;
  s.machine(node).lose_disk(1);
  std::vector<Scenario::Asked> reads;
  for (std::uint32_t index = 0; index < objects; ++index)
    reads.push_back(s.ask(OpClass::read, 0, index * Scenario::object, 8));
  s.run(seconds(38));
  if (!s.trouble().empty()) return s.trouble();
  const auto copies = copies_of(s, objects);
  EXPECT_GT(std::ranges::count(copies, 0u), 0);
  for (std::uint32_t index = 0; index < objects; ++index)
    if ((s.answer(reads[index]) == Answer::ok) != (copies[index] > 0)) return "object " + std::to_string(index);
  return s.serves(node) ? "" : "the node has stopped";
}

TEST(Ranges, ADriveWithOnlyCopiesTakesNoOtherObjectWithIt) {
  expect_only_with_bug(SimBug::serve_before_loss_is_logged, lose_only_copies);
}

std::string flush_after_the_only_copy_has_failed() {
  constexpr std::uint32_t objects = 24;
  Scenario s({.nodes = 3, .copies = 1, .disks = 3, .objects = objects});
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

struct Endurance {
  std::uint32_t nodes, faults;
};

// Drives and nodes fail in turn, each before recovery from the last one has ended. A node returns two faults later.
std::string fail_without_pause(Endurance plan) {
  constexpr std::uint32_t vdis = 2, periods = 4;
  const std::uint32_t objects = 5 * plan.nodes;
  Scenario s({.nodes = plan.nodes,
              .copies = 3,
              .disks = 4,
              .vdis = vdis,
              .objects = objects,
              .lease = seconds(3),
              .lease_margin = milliseconds(500),
              .limits = {.scan_copies = 48, .history_periods = periods}});
  for (std::uint32_t vdi = 0; vdi < vdis; ++vdi)
    EXPECT_TRUE(s.write_all(0, objects, vdi) && s.flush(0, vdi) == Answer::ok);
  EXPECT_EQ(s.order(client::SetThrottle{8 << 10, 8 << 10}), "");
  std::size_t longest_history = 0, most_copies = 0;
  std::optional<std::uint32_t> away;
  for (std::uint32_t fault = 0; fault < plan.faults && s.trouble().empty(); ++fault) {
    if (fault > 0 && s.state(0).epochs.size() == 1) return "recovery has ended before fault " + std::to_string(fault);
    const std::uint32_t victim = 1 + fault * 17 % (plan.nodes - 1);
    const Epoch epoch = s.state(0).epoch();
    if (fault % 2 == 0 && s.machine(victim).running() && s.machine(victim).disks_in_use().size() > 1) {
      s.machine(victim).lose_disk(s.machine(victim).disks_in_use().back());
    } else {
      if (away) s.start({*away});
      s.cut_power({*(away = victim)});
    }
    EXPECT_TRUE(await_epoch_after(s, epoch));
    const std::uint32_t vdi = fault % vdis;
    for (std::uint32_t index = fault % 16; index < objects; index += 16)
      if (s.read(0, index * Scenario::object, 8, vdi) != Answer::ok ||
          s.write(0, index * Scenario::object, 8, vdi) != Answer::ok || s.flush(0, vdi) != Answer::ok)
        return "object " + std::to_string(index) + " is not served after fault " + std::to_string(fault) + s.troubles();
    // Until some range is recovered.
    const auto clean = [&] { return s.state(0).clean; };
    s.until([&, before = clean()] { return clean() != before; }, seconds(5));
    std::size_t copies = 0;
    for (std::uint32_t each = 0; each < vdis; ++each)
      for (const std::uint32_t count : copies_of(s, objects, each)) copies += count;
    most_copies = std::max(most_copies, copies);
    longest_history = std::max(longest_history, s.state(0).epochs.size());
    std::printf("fault %u at %.1f: %zu epochs, %zu copies\n", fault, static_cast<double>(s.now()) / 1e9,
                s.state(0).epochs.size(), copies);
  }
  for (std::uint32_t vdi = 0; vdi < vdis; ++vdi)
    if (!s.read_all(0, vdi)) return "not all objects are served" + s.trouble();
  if (longest_history > 4 * periods) return "the history had " + std::to_string(longest_history) + " epochs";
  if (most_copies > vdis * objects * 4) return "the nodes stored " + std::to_string(most_copies) + " copies";
  EXPECT_EQ(s.order(client::SetThrottle{0, 0}, 0), "");
  return s.settle();
}

TEST(Ranges, FiftyNodesServeEverythingWhileDrivesAndNodesKeepFailing) { EXPECT_EQ(fail_without_pause({50, 60}), ""); }

}  // namespace scenario_ranges_test
}  // namespace sd::sim
