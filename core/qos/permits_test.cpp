#include "core/qos/permits.hpp"

#include <gtest/gtest.h>

#include "core/cluster/some_members.hpp"

namespace sd::qos::permits_test {

// Whether node 1 grants a burst at once, if it learns of the limit together with its ownership, or later.
bool grants_a_burst(bool owned_before) {
  cluster::State state = cluster::testing::some_members(2);
  const auto apply = [&](cluster::CommandBody body) { state.apply(state.applied + 1, {0, 1, 0, std::move(body)}); };
  apply(cluster::Format{9, 2, false});
  apply(cluster::CreateVdi{"a", 1U << 30, 2});
  const cluster::Vdi& vdi = *state.find("a");
  Permits permits(1, state, [](Vid) { return false; });
  Effects out;
  permits.on_state(seconds(1), true, out);
  apply(cluster::TakeOwnership{vdi.vid, 1, 1, 0});
  if (owned_before) permits.on_state(seconds(1), true, out);
  state.io_limits[vdi.known_as] = {.iops = 100, .burst_iops = 1000, .burst_s = 10};
  permits.on_state(seconds(2), true, out);
  permits.on_request(seconds(2), 2, {vdi.known_as, 1, 50, 0}, out);
  return !out.messages.empty();
}

TEST(Permits, ANewOwnerDoesNotGrantTheBurstOfALimitThatItHasNotSeenYet) {
  EXPECT_TRUE(grants_a_burst(true));
  EXPECT_FALSE(grants_a_burst(false));
}

}  // namespace sd::qos::permits_test
