#include "sim/step_watchdog.hpp"

#include <gtest/gtest.h>

#include <atomic>
#include <ctime>

#include "sim/branching.hpp"

namespace sd::sim::step_watchdog_test {

// For five times the limit.
void work(bool in_steps) {
  const StepWatchdog watchdog(std::chrono::milliseconds(50));
  std::atomic<unsigned> turns = 0;
  for (const std::clock_t end = std::clock() + CLOCKS_PER_SEC / 4; std::clock() < end;)
    while (++turns % 10'000 != 0)  // the time of system calls does not count
      if (in_steps) Branching::on_step();
}

TEST(StepWatchdog, EndsOnlyARunThatTakesNoSteps) {
  work(true);
  EXPECT_DEATH(work(false), "a step does not end");
}

}  // namespace sd::sim::step_watchdog_test
