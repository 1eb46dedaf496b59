// Many nodes that come and go.
#include <gtest/gtest.h>

#include "sim/scenarios/scenario.hpp"

namespace sd::sim {
namespace scenario_scale_test {

void churn(std::uint32_t nodes, std::uint32_t rounds) {
  Scenario s({.nodes = nodes,
              .copies = 3,
              .zones = 10,
              .objects = 64,
              .lease = seconds(3),
              .lease_margin = milliseconds(500)});
  ASSERT_EQ(s.trouble(), "");
  ASSERT_TRUE(s.write_all(0, 64)) << s.trouble();
  for (std::uint32_t round = 0; round < rounds; ++round) {
    const std::uint32_t victim = 7 + round * 31 % (nodes - 8);
    s.cut_power({victim});
    for (std::uint32_t i = 0; i < 64; ++i) s.ask(OpClass::write, (victim + 1) % nodes, i * Scenario::object, 8);
    s.run(seconds(1) + 2 * s.lease_end());
    s.start({victim});
    ASSERT_TRUE(s.until([&] { return s.redundant(); }, seconds(120))) << "round " << round << s.trouble();
  }
  EXPECT_TRUE(s.read_all(1)) << s.trouble();
  std::printf("%u nodes, %u rounds: %.1f s simulated, %llu steps\n", nodes, rounds, static_cast<double>(s.now()) / 1e9,
              static_cast<unsigned long long>(s.steps()));
}

// A power cut leaves the other nodes a connection that nothing ends. They admit only so many.
TEST(Scale, ANodeRejoinsAfterAnyNumberOfPowerCuts) {
  Scenario s({.nodes = 3});
  const std::uint32_t node = (s.leader() + 1) % 3;
  for (std::uint32_t cut = 0; cut < 150; ++cut) {
    s.cut_power({node});
    s.run(2 * s.lease_end());
    s.start({node});
    ASSERT_TRUE(s.until([&] { return s.serves(node); })) << "after cut " << cut;
  }
}

TEST(Scale, TenNodesWithChurn) { churn(10, 5); }
// Twenty seconds of processor time, ten times that under a sanitizer.
#if defined(SD_SANITIZES_ADDRESS) || defined(SD_SANITIZES_THREAD)
TEST(Scale, FiftyNodesWithChurn) { churn(50, 3); }
#else
TEST(Scale, TwoHundredNodesWithChurn) { churn(200, 5); }
#endif

}  // namespace scenario_scale_test
}  // namespace sd::sim
