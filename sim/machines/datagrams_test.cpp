// Whole runs in which nodes speak about objects by datagrams.
#include "sim/machines/datagrams.hpp"

#include <gtest/gtest.h>

#include "sim/world.hpp"

namespace sd::sim {
namespace datagrams_test {

TEST(Datagrams, CarryTheDataOfWholeClusters) {
  std::uint64_t taken = 0;
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    Decisions decisions(seed);
    Config config = draw_config(decisions);
    ASSERT_TRUE(apply_override(config, "datagrams=1"));
    ASSERT_TRUE(apply_override(config, seed % 2 == 0 ? "keys=1" : "keys=0"));
    World world(decisions, config, nullptr, false);
    const Report report = world.run();
    EXPECT_EQ(report.outcome, Outcome::ok) << "seed " << seed << ": " << report.what;
    taken += world.datagrams.taken();
  }
  EXPECT_GT(taken, 10'000u);
}

TEST(Datagrams, ARunWithThemIsAFunctionOfItsSeed) {
  for (std::uint64_t seed = 3; seed <= 4; ++seed)
    EXPECT_EQ(run_seed(seed, {"datagrams=1"}).hash, run_seed(seed, {"datagrams=1"}).hash);
}

}  // namespace datagrams_test
}  // namespace sd::sim
