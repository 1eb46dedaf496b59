#include "core/control/lease.hpp"

#include <gtest/gtest.h>

namespace sd::control {
namespace lease_test {

TEST(Lease, IsNotShortenedByAnAnswerThatWasOvertaken) {
  Lease lease(seconds(3));
  EXPECT_FALSE(lease.holds(0));
  lease.extend_from(seconds(2));
  lease.extend_from(seconds(1));
  EXPECT_TRUE(lease.holds(seconds(5) - 1));
  EXPECT_FALSE(lease.holds(seconds(5)));
}

TEST(Lease, ThatHasLapsedResumesOnlyWithTheLeadersLog) {
  Lease lease(seconds(3));
  lease.extend_from(seconds(1));
  lease.on_grant(seconds(2), 50);
  EXPECT_TRUE(lease.caught_up(10)) << "a renewal in time";
  lease.on_grant(seconds(9), 60);
  EXPECT_FALSE(lease.caught_up(59));
  EXPECT_TRUE(lease.caught_up(60));
}

// At time t the leader has committed t entries, and this node has applied five fewer.
TEST(Lease, AStateThatAlwaysLagsBecomesCurrentButNeverEarly) {
  Lease lease(seconds(3));
  for (std::uint64_t t = 10; t < 100; ++t) {
    lease.on_applied(t - 5);
    lease.on_answer(t, t, t - 5);
    EXPECT_FALSE(lease.is_current(t - 4));
    EXPECT_TRUE(t < 20 || lease.is_current(t - 10));
  }
}

}  // namespace lease_test
}  // namespace sd::control
