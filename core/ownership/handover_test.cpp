#include "core/ownership/handover.hpp"

#include <gtest/gtest.h>

namespace sd {

TEST(Handover, ClientsDoNotWaitForACheck) {
  Handover handover(0, {}, 1, seconds(1));
  EXPECT_EQ(handover.advance(0, {.checking = true}), Handover::Action::flush);
  handover.on_flushed(1, true);
  EXPECT_EQ(handover.advance(seconds(1), {.checking = true}), Handover::Action::none);
  EXPECT_FALSE(handover.holds_requests());
  EXPECT_EQ(handover.advance(seconds(5), {.drained = true}), Handover::Action::flush);
  EXPECT_TRUE(handover.holds_requests());
}

TEST(Handover, AllowsALongerPauseAfterASlowFlush) {
  for (const auto& [flush, pause] :
       {std::pair(milliseconds(10), seconds(1)), {seconds(1), seconds(3)}, {seconds(9), seconds(8)}}) {
    Handover handover(0, {}, 1, seconds(1));
    handover.advance(0, {});
    handover.on_flushed(1, true);
    handover.advance(flush, {});
    EXPECT_EQ(handover.advance(flush + pause - 1, {}), Handover::Action::none);
    EXPECT_EQ(handover.advance(flush + pause, {}), Handover::Action::abort);
  }
}

}  // namespace sd
