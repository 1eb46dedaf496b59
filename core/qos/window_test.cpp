#include "core/qos/window.hpp"

#include <gtest/gtest.h>

#include <algorithm>

namespace sd::qos {
namespace window_test {

// Runs a load of 128 on a path that serves `parallel` pieces at once. Returns the window at the end.
std::uint64_t settle(Window& window, Time& now, std::uint64_t parallel, Time latency) {
  for (int round = 0; round < 300; ++round) {
    const std::uint64_t depth = std::min<std::uint64_t>(window.size(1), 128);
    const Time started = now;
    now += latency * std::max(depth, parallel) / parallel;
    for (std::uint64_t i = 0; i < depth; ++i) window.on_done(now, started, 128);
  }
  return window.size(1);
}

TEST(Window, FillsThePathWithoutALongQueue) {
  for (const std::uint64_t parallel : {1u, 4u, 50u, 128u}) {
    Time now = 0;
    Window window(now);
    const std::uint64_t size = settle(window, now, parallel, milliseconds(8));
    EXPECT_GE(size, parallel);
    EXPECT_LE(size, 2 * parallel);
  }
}

TEST(Window, ProbesFindThatThePathHasBecomeSlower) {
  Time now = 0;
  Window window(now);
  settle(window, now, 32, microseconds(10));
  EXPECT_EQ(settle(window, now, 32, milliseconds(8)), 1u);
  EXPECT_EQ(window.size(8), 8u);
  for (int i = 0; i < 3; ++i) {
    window.probe(now);
    settle(window, now, 32, milliseconds(8));
  }
  EXPECT_GE(window.size(1), 32u);
}

TEST(Window, OpensWhenThePiecesInFlightAreStuck) {
  Window window(0);
  window.on_stall(milliseconds(100), 5);
  EXPECT_GT(window.size(1), 5u);
}

}  // namespace window_test
}  // namespace sd::qos
