// The findings of `dog cluster check` against what has happened to the simulated machines.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/health/cluster_check.hpp"
#include "sim/checkers/findings_check.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_health_test {

using ::testing::HasSubstr;
using ::testing::Not;

// The warnings and errors of a node, one on each line. The simulator reports drives as crowded at random.
std::string warnings(const Scenario& s, std::uint32_t node) {
  std::string text;
  for (const client::Finding& finding : client::check_cluster(s.state(node), s.status(node)).findings)
    if (finding.severity != client::Severity::note && finding.code != "DISK_NEARLY_FULL")
      text += finding.code + ": " + finding.text + "\n";
  return text;
}

void recover(Scenario& s, std::uint32_t node) {
  s.run(seconds(1));
  EXPECT_TRUE(s.until([&] { return s.redundant() && !s.status(node).misses_disk; })) << s.troubles();
  s.run(seconds(1));
}

void restart(Scenario& s, std::uint32_t node) {
  s.cut_power({node});
  s.start({node});
  recover(s, node);
}

// The drive fails while the node runs, or is missing when it starts.
void lose_drive(Scenario& s, bool while_running) {
  EXPECT_TRUE(s.write_all(0, 8));
  EXPECT_EQ(warnings(s, 2), "");
  if (while_running) {
    s.machine(2).lose_disk(1);
    return recover(s, 2);
  }
  s.stop({2});
  s.disk(2).fail_disk(1);
  s.start({2});
  recover(s, 2);
}

std::string restart_without_the_failed_drive(bool while_running) {
  Scenario s({.disks = 2});
  lose_drive(s, while_running);
  if (std::string wrong = check_findings(s.world()); !wrong.empty()) return wrong;
  s.machine(2).unconfigure_last_drive();
  restart(s, 2);
  return s.settle();
}

TEST(FailedDrive, IsAWarningAlsoAfterItLeftTheConfiguration) {
  EXPECT_EQ(restart_without_the_failed_drive(true), "");
  EXPECT_EQ(restart_without_the_failed_drive(false), "");
}

TEST(FailedDrive, StaysDismissed) {
  Scenario s({.disks = 2});
  EXPECT_THAT(s.order(client::DismissDrive{"/disk1"}, 2), HasSubstr("the node uses this drive"));
  lose_drive(s, true);
  EXPECT_THAT(warnings(s, 2), HasSubstr("`dog node md dismiss /disk1 " + id_text(s.status(2).id) + "`"));
  EXPECT_THAT(s.order(client::DismissDrive{"/disk2"}, 2), HasSubstr("no failed or refused drive"));
  EXPECT_EQ(s.order(client::DismissDrive{"/disk1"}, 2), "");
  EXPECT_EQ(warnings(s, 2), "");
  s.run(seconds(1));
  restart(s, 2);
  EXPECT_EQ(warnings(s, 2), "");
  EXPECT_TRUE(s.read_all(2)) << s.trouble();
}

TEST(UnpluggedDrive, IsNoWarningEvenIfItIsStillConfigured) {
  for (const auto change : {client::DiskChange::unplug, client::DiskChange::unplug_now}) {
    Scenario s({.disks = 2});
    ASSERT_TRUE(s.write_all(0, 8));
    for (int tries = 0; !s.order(client::NodeDiskChange{"/disk1", change}, 2).empty(); ++tries) {
      ASSERT_LT(tries, 20) << "the other drive stays crowded";
      s.run(seconds(1));
    }
    ASSERT_TRUE(s.until([&] { return s.machine(2).disks_in_use().size() == 1; }));
    recover(s, 2);
    EXPECT_EQ(warnings(s, 2), "");
    restart(s, 2);
    EXPECT_EQ(warnings(s, 2), "");
  }
}

void move_to_zone_of(Scenario& s, std::uint32_t node, std::uint32_t other) {
  EXPECT_TRUE(s.write_all(0, 8));
  s.machine(node).set_zone(s.machine(other).options().zone);
  restart(s, node);
}

TEST(SharedZone, IsNamedAsTheCauseWithTheDegradedVdis) {
  Scenario s({});
  const std::uint32_t own_zone = s.machine(2).options().zone;
  move_to_zone_of(s, 2, 1);
  EXPECT_EQ(check_findings(s.world()), "");
  EXPECT_THAT(warnings(s, 0), HasSubstr("'vol0' (2 of 3 copies). Cause: nodes 10.0.0.2:7000 and 10.0.0.3:7000 share"));
  s.machine(2).set_zone(own_zone);
  restart(s, 2);
  EXPECT_EQ(warnings(s, 0), "");
  EXPECT_EQ(s.settle(), "");
}

TEST(NodeInItsGraceTime, DegradesVdisAlthoughThereAreEnoughZones) {
  Scenario s({.nodes = 4});
  ASSERT_TRUE(s.write_all(0, 8));
  ASSERT_EQ(s.order(client::GraceTime{600'000}, 0), "");
  s.stop({3});
  ASSERT_TRUE(s.until([&] { return warnings(s, 0).contains("NODE_DOWN") && s.state(0).epochs.size() == 1; }));
  EXPECT_THAT(warnings(s, 0), HasSubstr("'vol0' (2 of 3 copies). Cause: 1 node is down (10.0.0.4:7000)"));
  EXPECT_THAT(warnings(s, 0), Not(HasSubstr("FEW_COPIES")));
}

TEST(StartingNode, DoesNotReportALostMajority) {
  Scenario s({.nodes = 2, .copies = 2});
  s.kill({1});
  s.start({1});
  std::string seen;
  ASSERT_TRUE(s.until([&] {
    if (s.machine(1).running()) seen += warnings(s, 1);
    return s.serves(1);
  }));
  EXPECT_THAT(seen, HasSubstr("STARTING"));
  EXPECT_FALSE(seen.contains("NO_MAJORITY"));
}

// --- Data that is out of reach. Node 0 asks, and stays up; the last nodes store nothing, and keep the majority.

Shape storing(std::uint32_t nodes, std::uint32_t copies, std::uint32_t data_strips = 1) {
  return {.nodes = 5,
          .copies = copies,
          .data_strips = data_strips,
          .gateways = 5 - nodes,
          .objects = 16,
          .op_timeout = seconds(300)};
}

// The grace time keeps recovery from moving the data of a node that is down.
void write_and_flush(Scenario& s, std::uint32_t objects = 16, std::uint32_t vdi = 0) {
  EXPECT_EQ(s.order(client::GraceTime{600'000}, 0), "");
  EXPECT_TRUE(s.write_all(0, objects, vdi));
  EXPECT_EQ(s.flush(0, vdi), Scenario::Answer::ok);
}

std::string unavailable(const Scenario& s) {
  for (const client::Finding& finding : client::check_cluster(s.state(0), s.status(0)).findings)
    if (finding.code == "DATA_UNAVAILABLE" && finding.severity == client::Severity::error) return finding.text;
  return {};
}

// Reads every object, and returns whether one waits. The check and the count of copies must agree with that.
bool reads_wait(Scenario& s, const std::string& name = "vol0", std::uint32_t vdi = 0, std::uint32_t objects = 16) {
  s.run(seconds(2));
  bool waits = false;
  for (std::uint32_t i = 0; i < objects && !waits; ++i)
    waits = s.wait(s.ask(OpClass::read, 0, i * Scenario::object, 8, vdi), seconds(2)) != Scenario::Answer::ok;
  EXPECT_EQ(unavailable(s).contains("'" + name + "'"), waits) << name << ": " << warnings(s, 0);
  const auto degraded = cluster::degraded_vdis(s.state(0), cluster::Horizon::now);
  const auto count = degraded.find(s.state(0).find(name)->vid);
  EXPECT_TRUE(!waits || (count != degraded.end() && count->second.available < count->second.wanted.data));
  return waits;
}

void expect_served_again(Scenario& s) {
  EXPECT_TRUE(s.until([&] { return s.redundant(); })) << warnings(s, 0);
  EXPECT_FALSE(reads_wait(s));
}

TEST(UnavailableData, IsAnErrorOnlyBeyondTheRedundancy) {
  for (const Shape& shape : {storing(3, 2), storing(3, 2, 2)}) {
    Scenario s(shape);
    write_and_flush(s);
    s.stop({1});
    EXPECT_FALSE(reads_wait(s));
    s.stop({2});
    EXPECT_TRUE(reads_wait(s));
    EXPECT_THAT(unavailable(s), HasSubstr("10.0.0.3:7000; start them"));
    s.start({1, 2});
    expect_served_again(s);
  }
}

TEST(UnavailableData, WithOneCopyConcernsOnlyTheVdisOnThatNode) {
  Shape shape = storing(3, 1);
  shape.vdis = 8;
  shape.objects = 1;
  Scenario s(shape);
  for (std::uint32_t vdi = 0; vdi < shape.vdis; ++vdi) write_and_flush(s, 1, vdi);
  s.stop({1});
  std::uint32_t waiting = 0;
  for (std::uint32_t vdi = 0; vdi < shape.vdis; ++vdi) waiting += reads_wait(s, "vol" + std::to_string(vdi), vdi, 1);
  EXPECT_TRUE(waiting > 0 && waiting < shape.vdis) << waiting;
}

TEST(UnavailableData, IsOnTheNodeThatTookTheWritesThatAnotherMissed) {
  Scenario s(storing(3, 2));
  write_and_flush(s);
  s.stop({1});
  write_and_flush(s);
  s.stop({2});
  s.start({1});
  EXPECT_TRUE(reads_wait(s));
  EXPECT_THAT(unavailable(s), HasSubstr("down: 10.0.0.3:7000;"));
  s.start({2});
  expect_served_again(s);
}

TEST(UnavailableData, IsOnAFailedDriveThatHadTheOnlyCurrentCopy) {
  for (const bool while_running : {false, true}) {
    Shape shape = storing(3, 2);
    shape.disks = 2;
    shape.objects = 48;
    Scenario s(shape);
    write_and_flush(s, 48);
    s.stop({1});
    s.run(seconds(2));
    if (while_running) {
      s.machine(2).lose_disk(1);
    } else {
      s.stop({2});
      s.disk(2).fail_disk(1);
      s.start({2});
    }
    s.run(seconds(2));
    s.start({1});
    EXPECT_TRUE(reads_wait(s, "vol0", 0, 48));
    EXPECT_THAT(unavailable(s), HasSubstr("/disk1 of node 10.0.0.3:7000;"));
  }
}

TEST(UnavailableData, IsAnErrorWhilePeeringWaitsForTheLastNodeAfterAPowerFailure) {
  Scenario s(storing(3, 3));
  write_and_flush(s);
  s.power_off_all();
  s.start({0, 1, 3, 4});
  ASSERT_TRUE(s.until([&] { return s.serving() == 4; }));
  s.run(s.lease_end() + seconds(3));
  s.reconnect(0);
  s.run(seconds(1));
  const auto read = s.ask(OpClass::read, 0, 0, 8);
  EXPECT_EQ(s.wait(read, seconds(5)), Scenario::Answer::pending);
  EXPECT_THAT(unavailable(s), HasSubstr("'vol0'. Nodes that are down: 10.0.0.3:7000;"));
  EXPECT_EQ(s.wait(read), Scenario::Answer::ok);
  EXPECT_TRUE(s.until([&] { return s.state(0).epochs.size() == 1; }));
  EXPECT_FALSE(reads_wait(s));
}

TEST(UnavailableData, IncludesWhatACloneShares) {
  Shape shape = storing(3, 1);
  shape.vdis = 2;
  Scenario s(shape);
  write_and_flush(s);
  ASSERT_EQ(s.clone_disk(0, "clone", 1, 0), "");
  EXPECT_FALSE(reads_wait(s, "clone", 1));
  s.stop({1});
  EXPECT_TRUE(reads_wait(s, "clone", 1));
}

#ifdef SD_SIM_BUGS
TEST(HealthBugs, AForgottenDriveIsCaught) {
  EXPECT_THAT(with_bug(SimBug::forget_failed_drive, [] { return restart_without_the_failed_drive(false); }),
              HasSubstr("has lost 1 drives and warns of 0"));
}

TEST(HealthBugs, NodesCountedAsZonesAreCaught) {
  const auto script = [] {
    Scenario s({});
    move_to_zone_of(s, 2, 1);
    return check_findings(s.world());
  };
  EXPECT_THAT(with_bug(SimBug::count_nodes_as_zones, script), HasSubstr("copies are missing"));
}
#endif

}  // namespace scenario_health_test
}  // namespace sd::sim
