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

}  // namespace vdi_properties_test
}  // namespace sd::cluster
