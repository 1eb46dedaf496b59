#include "core/member/strip_gather.hpp"

#include <gtest/gtest.h>

namespace sd::member_detail::strip_gather_test {

TEST(StripGather, TakesNothingForAStripOutsideTheCode) {
  const Redundancy redundancy{2, 1};
  const ec::Codec code(ec::policy_of(redundancy));
  Reply empty_chunk;
  empty_chunk.strip = 1;
  EXPECT_TRUE(StripGather(code, redundancy, 3).add(empty_chunk));
  EXPECT_FALSE(StripGather(code, redundancy, 4).add(empty_chunk));
}

}  // namespace sd::member_detail::strip_gather_test
