// A node whose data directory is so full that it cannot follow the cluster log.
#include <gtest/gtest.h>

#include "sim/scenarios/scenario.hpp"

namespace sd::sim {
namespace scenario_full_log_test {

using Answer = Scenario::Answer;

// Returns when that node has stopped applying entries.
void stop_log(Scenario& s, std::uint32_t full) {
  const std::uint32_t other = (full + 1) % 3;
  s.fill_disk(full);
  for (std::uint32_t i = 0; i < 200 && s.state(other).applied < s.state(full).applied + 10; ++i) {
    s.machine(other).order(cluster::SetGrace{600'000 + i});
    s.run(milliseconds(50));
  }
  ASSERT_TRUE(s.status(full).log_lacks_space);
  ASSERT_GE(s.state(other).applied, s.state(full).applied + 10);
}

TEST(FullLog, TheNodeGivesUpItsVdisIfItCanBeSpared) {
  Scenario s({.nodes = 3, .copies = 3});
  const std::uint32_t full = (s.leader() + 1) % 3, other = (full + 1) % 3;
  ASSERT_TRUE(s.write_all(full, 2));
  ASSERT_EQ(s.flush(full), Answer::ok);
  ASSERT_EQ(s.owner(), full);
  stop_log(s, full);
  s.machine(other).order(cluster::LoseDisk{s.status(other).id, s.status(other).incarnation});  // begins an epoch
  s.run(seconds(1));
  EXPECT_EQ(s.wait(s.ask(OpClass::write, other, 0, 8), seconds(10)), Answer::ok) << s.troubles();
  EXPECT_TRUE(s.status(full).trouble.contains("free some space")) << s.status(full).trouble;
  s.empty_disk(full);
  EXPECT_EQ(s.settle(), "");
}

TEST(FullLog, TheNodeLeavesTheWritePathBeforeAnEpochStallsIt) {
  Scenario s({.nodes = 3, .copies = 3});
  const std::uint32_t full = (s.leader() + 1) % 3, other = (full + 1) % 3;
  const NodeId id = s.status(full).id;
  ASSERT_TRUE(s.write_all(other, 2));
  stop_log(s, full);
  EXPECT_FALSE(s.state(other).member(id)->takes_writes());
  s.empty_disk(full);
  EXPECT_TRUE(s.until([&] { return s.state(other).member(id)->takes_writes(); }, seconds(120)));
  EXPECT_EQ(s.settle(), "");
}

TEST(FullLog, ANodeThatIsNeededAsksForOneEpochOnly) {
  Scenario s({.nodes = 3, .copies = 2});
  const std::uint32_t full = (s.leader() + 1) % 3, other = (full + 1) % 3;
  ASSERT_TRUE(s.write_all(other, 8));
  ASSERT_EQ(s.write(other, 0, 512), Answer::ok);
  std::uint32_t held = 0;
  while (held < 8 && !s.holds(full, held)) ++held;
  ASSERT_LT(held, 8U);
  const std::uint64_t first = held * Scenario::object;
  ASSERT_EQ(s.write(other, first, 512), Answer::ok);
  s.run(seconds(10));
  // This write cannot be written back, so overwrites fill the journal and the copy is excluded.
  ASSERT_EQ(s.write(other, first + 2048, 128), Answer::ok);
  stop_log(s, full);
  const Epoch before = s.state(other).epoch();
  for (int i = 0; i < 200 && s.state(other).epoch() == before; ++i)
    s.wait(s.ask(OpClass::write, other, first, 512), seconds(1));
  s.run(seconds(10));
  EXPECT_EQ(s.state(other).epoch(), before + 1);
  EXPECT_TRUE(s.serves(full));
  s.empty_disk(full);
  EXPECT_EQ(s.settle(), "");
}

}  // namespace scenario_full_log_test
}  // namespace sd::sim
