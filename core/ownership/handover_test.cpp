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

}  // namespace sd
