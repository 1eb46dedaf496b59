#include "sim/event_queue.hpp"

#include <gtest/gtest.h>

#include <set>

#include "core/base/random.hpp"

namespace sd::sim::event_queue_test {

TEST(EventQueue, GivesEventsByTimeAndEqualsAsTheyWereScheduled) {
  EventQueue events;
  std::set<std::pair<Time, std::uint32_t>> model;
  Random random(1);
  for (std::uint32_t number = 0; number < 2000; ++number) {
    const Time at = random.below(10);
    events.push({.at = at, .a = number});
    model.emplace(at, number);
    while (!model.empty() && random.below(3) == 0) {
      ASSERT_EQ(events.next_at(), model.begin()->first);
      ASSERT_EQ(events.pop().a, model.extract(model.begin()).value().second);
    }
  }
  EXPECT_EQ(events.size(), model.size());
}

}  // namespace sd::sim::event_queue_test
