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
