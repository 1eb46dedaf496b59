#include "runtime/os/polling.hpp"

#include <gtest/gtest.h>

namespace sd::runtime::polling_test {

constexpr Time limit = microseconds(100), soon = microseconds(20), late = milliseconds(5);

// Of so many waits, those that began with a look. `took` says how long one takes: by its number, and whether it looks.
int looks(Polling& polling, int waits, auto took) {
  int count = 0;
  for (int i = 0; i < waits; ++i) {
    const bool looking = polling.window() > 0;
    count += looking;
    polling.waited(took(i, looking));
  }
  return count;
}

TEST(Polling, StaysAwakeForAClientThatAsksAgainAtOnce) {
  Polling polling(limit);
  EXPECT_EQ(polling.window(), limit);
  EXPECT_GT(looks(polling, 10'000, [](int i, bool) { return i % 100 == 0 ? late : soon; }), 9'000);
}

TEST(Polling, NeverLooksWithoutALimit) {
  Polling polling(0);
  EXPECT_EQ(looks(polling, 10'000, [](int, bool) { return Time{0}; }), 0);
}

TEST(Polling, AnIdleLoopLooksOnce) {
  Polling polling(limit);
  EXPECT_EQ(looks(polling, 10'000, [](int, bool) { return late; }), 1);
}

// As on one processor: the client cannot ask while the loop looks.
TEST(Polling, GivesUpWhereLookingIsWhatMakesWaitsLongAndTriesAgainLater) {
  Polling polling(limit);
  EXPECT_LE(looks(polling, 10'000, [](int, bool looking) { return looking ? limit : soon; }), 20);
  EXPECT_GE(looks(polling, 10'000, [](int, bool) { return soon; }), 10'000 - int{Polling::longest_pause});
  EXPECT_GT(looks(polling, 100, [](int i, bool) { return i == 0 ? late : soon; }), 90) << "the pauses are short again";
}

}  // namespace sd::runtime::polling_test
