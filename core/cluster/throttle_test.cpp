#include "core/cluster/throttle.hpp"

#include <gtest/gtest.h>

namespace sd {
namespace throttle_test {

constexpr std::uint64_t piece = 64u << 10;

std::uint64_t copied_in(Throttle& throttle, cluster::RecoveryRates rates, Time from, Time to, bool clients) {
  std::uint64_t bytes = 0;
  for (Time now = from; now < to; now += milliseconds(1)) {
    if (clients) throttle.on_foreground(now);
    while (bytes < 1u << 30 && throttle.take(now, piece, rates)) bytes += piece;
  }
  return bytes;
}

TEST(Throttle, CopiesAtItsRateWhileClientsWorkAndWithoutLimitElse) {
  Throttle t;
  const cluster::RecoveryRates rates{8u << 20, 0};
  for (Time now = seconds(1); now < seconds(2); now += milliseconds(1)) t.on_foreground(now);
  const std::uint64_t busy = copied_in(t, rates, seconds(2), seconds(4), true);
  EXPECT_NEAR(static_cast<double>(busy), 2.0 * (8u << 20), 0.1 * (8u << 20));
  EXPECT_EQ(copied_in(t, rates, seconds(10), seconds(11), false), 1u << 30);
}

TEST(Throttle, TheTimeInWhichNothingWasCopiedIsNotSavedUp) {
  Throttle t;
  const cluster::RecoveryRates rates{0, 4u << 20};
  EXPECT_TRUE(t.take(seconds(1), piece, rates));
  EXPECT_LE(copied_in(t, rates, seconds(100), seconds(100) + milliseconds(100), false), (4u << 20) * 130 / 1000);
}

TEST(Throttle, AnotherRateIsInForceAtOnce) {
  Throttle t;
  EXPECT_TRUE(t.take(seconds(1), piece, {1, 1}));
  EXPECT_FALSE(t.take(seconds(60), piece, {1, 1})) << "64 KB at one byte a second take hours";
  EXPECT_TRUE(t.take(seconds(60), piece, {1, 8u << 20}));
}

// Clients' requests take 1 ms, and ten times as long once recovery copies more than the drives can spare.
std::uint64_t mean_rate(cluster::RecoveryRates rates, std::uint64_t spare) {
  Throttle t;
  t.allow_adapting(true);
  std::uint64_t bytes = 0;
  for (Time now = seconds(1); now < seconds(62); now += milliseconds(1)) {
    const bool copies = now >= seconds(2);
    t.on_foreground(now);
    t.on_served(milliseconds(copies && t.busy_rate(rates) > spare ? 10 : 1));
    while (copies && t.take(now, piece, rates)) bytes += now >= seconds(22) ? piece : 0;
  }
  return bytes / 40;
}

TEST(Throttle, FollowsWhatClientsLeave) {
  for (const std::uint64_t spare : {16u << 20, 400u << 20}) {
    EXPECT_GT(mean_rate({}, spare), spare / 2);
    EXPECT_LT(mean_rate({}, spare), spare);
  }
}

TEST(Throttle, NeverExceedsTheRateForAnIdleNode) { EXPECT_LE(mean_rate({.idle = 50u << 20}, 400u << 20), 51u << 20); }

TEST(Throttle, AChosenRateStays) {
  constexpr std::uint64_t rate = cluster::RecoveryRates::default_busy;
  EXPECT_NEAR(static_cast<double>(mean_rate({rate, 0, true}, 400u << 20)), rate, 0.05 * rate);
}

TEST(Throttle, AFewRequestsDoNotCountAsWork) {
  Throttle t;
  t.on_foreground(seconds(1));
  t.on_foreground(seconds(1));
  EXPECT_FALSE(t.busy(seconds(1) + milliseconds(600)));
}

}  // namespace throttle_test
}  // namespace sd
