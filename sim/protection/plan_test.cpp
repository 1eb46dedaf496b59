#include "sim/protection/plan.hpp"

#include <gtest/gtest.h>

#include <algorithm>

namespace sd::sim::protection::plan_test {

Plan plan_with(std::uint64_t seed, const Names& words) {
  Decisions decisions(seed);
  return draw_plan(decisions, words);
}

TEST(ProtectionWords, SetEverySwitchAndKeepDamageApart) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed)
    for (const auto& [name, drawn] : switches_of(plan_with(seed, {}))) {
      const Plan plan = plan_with(seed, {name + (drawn ? "=0" : "=1")});
      EXPECT_EQ(std::ranges::count(switches_of(plan), std::pair(name, !drawn)), 1) << name;
      EXPECT_FALSE(plan.damage && (plan.rollbacks || plan.forced_promotions || plan.member_changes)) << name;
    }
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
  for (const Names& words : {Names{"damage=1", "rollbacks=1"}, Names{"trims=1", "trims=0"}, Names{"faults=rot"},
                             Names{"trims=2"}, Names{"nodes=3"}, Names{"trims"}})
    EXPECT_NE(check_words(words), "") << words[0];
}

}  // namespace sd::sim::protection::plan_test
