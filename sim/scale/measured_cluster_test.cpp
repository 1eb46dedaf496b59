// What an event costs must not grow with what it does not touch.
#include "sim/scale/measured_cluster.hpp"

#include <gtest/gtest.h>

#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace measured_cluster_test {

std::uint64_t restart_messages(const Size& size) {
  MeasuredCluster cluster(size);
  const Costs costs = cluster.restart();
  EXPECT_EQ(cluster.trouble(), "");
  return costs.recovery_messages + costs.log_entries;
}

TEST(Scale, ARestartWithoutWritesCostsTheSameWithTenTimesTheVdisOrObjects) {
  const std::uint64_t small = restart_messages({.nodes = 4, .vdis = 15, .objects = 120});
  EXPECT_GT(small, 0u);
  EXPECT_LE(restart_messages({.nodes = 4, .vdis = 150, .objects = 120}), 2 * small);
  EXPECT_LE(restart_messages({.nodes = 4, .vdis = 15, .objects = 1200}), 2 * small);
}

TEST(Scale, IdleVdisHaveNoMachinesAndCauseNoMessages) {
  MeasuredCluster few({.nodes = 3, .vdis = 1, .objects = 1}),
      many({.nodes = 3, .vdis = 60, .snapshots = 3, .objects = 1});
  EXPECT_EQ(many.volumes(), 0u);
  const Costs costs = many.idle(seconds(10));
  EXPECT_EQ(costs.recovery_messages, 0u);
  EXPECT_LE(costs.messages, few.idle(seconds(10)).messages * 11 / 10);
  many.restart();
  EXPECT_EQ(many.volumes(), 0u);
  EXPECT_EQ(many.trouble(), "");
}

#ifdef SD_SIM_BUGS
TEST(Scale, MachinesThatOutliveTheirUseAreNoticed) {
  const auto volumes = [] { return std::to_string(MeasuredCluster({.nodes = 3, .vdis = 3, .objects = 1}).volumes()); };
  EXPECT_NE(with_bug(SimBug::keep_idle_volumes, volumes), "0");
}
#endif

// A sanitizer has an allocator of its own.
#if !defined(SD_SANITIZES_ADDRESS) && !defined(SD_SANITIZES_THREAD)
TEST(Scale, AnIdleVdiOrSnapshotTakesAtMostThreeKilobytes) {
  const Size size{.nodes = 3, .vdis = 500, .snapshots = 10, .objects = 1, .vdi_objects = 0};
  const MeasuredCluster cluster(size);
  EXPECT_EQ(cluster.trouble(), "");
  EXPECT_GT(cluster.memory_per_node(), 0u);
  EXPECT_LE(cluster.memory_per_node() / (size.vdis * (size.snapshots + 1)), 3072u);
}
#endif

}  // namespace measured_cluster_test
}  // namespace sd::sim
