#include "core/qos/rate_limiter.hpp"

#include <gtest/gtest.h>

namespace sd::qos {

TEST(RateLimiter, RemovingABurstFreesNoCredit) {
  const cluster::IoLimits with_burst{.iops = 10, .burst_iops = 20, .burst_s = 10}, without{.iops = 10};
  const Time now = seconds(1);
  RateLimiter limiter(now, RateLimiter::Start::full);
  while (limiter.ready_at(with_burst, {1, 0}) <= now) limiter.take(now, with_burst, {1, 0});
  EXPECT_EQ(limiter.ready_at(without, {1, 0}), now + milliseconds(100));
}

}  // namespace sd::qos
