#include "runtime/os/stall_watchdog.hpp"

#include <gtest/gtest.h>

#include <atomic>
#include <ctime>

namespace sd::runtime::stall_watchdog_test {

// For five times the limit.
void work(bool in_steps) {
  volatile std::uint64_t steps = 0;
  std::atomic<unsigned> turns = 0;
  const StallWatchdog watchdog(steps, std::chrono::milliseconds(50));
  for (const std::clock_t end = std::clock() + CLOCKS_PER_SEC / 4; std::clock() < end;)
    while (++turns % 10'000 != 0)  // the time of system calls does not count
      if (in_steps) steps = turns;
}

TEST(StallWatchdog, EndsOnlyAProcessThatTakesNoSteps) {
  work(true);
  EXPECT_DEATH(work(false), "a step does not end");
}

}  // namespace sd::runtime::stall_watchdog_test
