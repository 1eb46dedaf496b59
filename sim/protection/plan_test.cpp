#include "sim/protection/plan.hpp"

#include <gtest/gtest.h>

#include <algorithm>

namespace sd::sim::protection::plan_test {

Plan plan_with(std::uint64_t seed, const Names& words) {
  Decisions decisions(seed);
  return draw_plan(decisions, words);
}

TEST(ProtectionWords, SetEverySwitch) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed)
    for (const auto& [name, drawn] : switches_of(plan_with(seed, {}))) {
      const Plan plan = plan_with(seed, {name + (drawn ? "=0" : "=1")});
      EXPECT_EQ(std::ranges::count(switches_of(plan), std::pair(name, !drawn)), 1) << name;
    }
}

TEST(ProtectionWords, CombineDamageWithRoleChangesAndLostDrives) {
  const Names words{"damage=1", "rollbacks=1", "forced_promotions=1", "member_changes=1", "faults=disk_loss"};
  ASSERT_EQ(check_words(words), "");
  const Plan plan = plan_with(1, words);
  EXPECT_TRUE(plan.damage && plan.rollbacks && plan.forced_promotions && plan.member_changes);
  for (const Config& config : plan.clusters) EXPECT_GT(config.disks, 1u);
}

TEST(ProtectionWords, SetTheFaultsOfBothClusters) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    const Plan plan = plan_with(seed, {"faults=kill,drain"});
    for (const Config& config : plan.clusters) {
      EXPECT_EQ(faults_text(config.faults), "kill,drain");
      EXPECT_GT(config.nodes, config.strips() + 1);
    }
  }
}

TEST(ProtectionWords, AreRefusedIfNoPlanCanHaveThem) {
  for (const Names& words : {Names{"faults=disk_loss", "disks=0"}, Names{"trims=1", "trims=0"}, Names{"faults=rot"},
                             Names{"trims=2"}, Names{"nodes=3"}, Names{"trims"}})
    EXPECT_NE(check_words(words), "") << words[0];
}

}  // namespace sd::sim::protection::plan_test
