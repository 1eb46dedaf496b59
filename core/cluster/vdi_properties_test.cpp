#include "core/cluster/log_test.hpp"

namespace sd::cluster {
namespace vdi_properties_test {

using Properties = testing::Log;

TEST_F(Properties, AreSetTogetherOrNotAtAll) {
  const IoLimits limits{.iops = 100};
  expect_refused(SetVdi{id("a"), {.is_protected = true, .pin = 99, .limits = limits}}, Status::stale);
  ASSERT_EQ(run(SetVdi{id("a"), {.is_protected = true, .pin = 2, .limits = limits}}), Status::ok);
  ASSERT_EQ(run(SetVdi{id("a"), {.pin = 0}}), Status::ok);
  restart();
  EXPECT_TRUE(vdi("a").is_protected);
  EXPECT_EQ(io_limits_of(state, vdi("a")), limits);
  EXPECT_TRUE(state.pins.empty());
}

TEST_F(Properties, DurableWritesOutlastSnapshotsClonesRollbacksAndConversions) {
  const auto is_durable = [&](const char* name) { return has_durable_writes(state, vdi(name)); };
  ASSERT_EQ(run(SnapshotVdi{id("a"), "before"}), Status::ok);
  ASSERT_EQ(run(SetVdi{id("a"), {.durable_writes = true}}), Status::ok);
  ASSERT_EQ(run(SnapshotVdi{id("a"), "after"}), Status::ok);
  seal_all();
  expect_refused(SetVdi{id("a@after"), {.durable_writes = false}}, Status::not_found);
  ASSERT_EQ(run(CloneVdi{id("a@before"), "early"}), Status::ok);
  ASSERT_EQ(run(CloneVdi{id("a@after"), "late"}), Status::ok);
  ASSERT_EQ(run(RollbackVdi{id("a"), id("a@before")}), Status::ok);
  restart();
  EXPECT_TRUE(is_durable("a") && is_durable("late"));
  EXPECT_FALSE(is_durable("early") || is_durable("b"));

  for (const bool during : {false, true}) {  // the second conversion turns it off half-way
    ASSERT_EQ(run(SetVdi{id("b"), {.durable_writes = true}}), Status::ok);
    ASSERT_EQ(run(AlterVdi{id("b"), static_cast<std::uint8_t>(2 + during)}), Status::ok);
    if (during) run(SetVdi{id("b"), {.durable_writes = false}});
    ASSERT_EQ(run(MoveOn{vdi("b").disk(), state.generation_of(vdi("b")), 0, 1, true}), Status::ok);
    EXPECT_EQ(vdi("b").copies, 2 + during);
    EXPECT_EQ(is_durable("b"), !during);
  }
}

TEST_F(Properties, DurableWritesOfAPoolHoldForItsVdisOnly) {
  ASSERT_EQ(run(SetPool{.name = "default", .durable_writes = true}), Status::ok);
  ASSERT_EQ(run(SetPool{.name = "default", .quota = 1ull << 40}), Status::ok);
  ASSERT_EQ(run(SetPool{.name = "other", .create = true}), Status::ok);
  ASSERT_EQ(run(CloneVdi{id("a"), "elsewhere", "other"}), Status::ok);
  ASSERT_EQ(run(SetVdi{id("a"), {.durable_writes = false}}), Status::ok);
  restart();
  EXPECT_TRUE(has_durable_writes(state, vdi("a")));
  EXPECT_FALSE(has_durable_writes(state, vdi("elsewhere")));
  ASSERT_EQ(run(SetPool{.name = "default", .durable_writes = false}), Status::ok);
  EXPECT_FALSE(has_durable_writes(state, vdi("a")));
}

TEST_F(Properties, DurableWritesNeedTheirLevel) {
  state.level = durable_writes_level - 1;
  expect_refused(SetVdi{id("a"), {.durable_writes = true}}, Status::not_supported);
  expect_refused(SetPool{.name = "default", .durable_writes = true}, Status::not_supported);
}

}  // namespace vdi_properties_test
}  // namespace sd::cluster
