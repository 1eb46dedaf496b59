#include "core/base/latencies.hpp"

#include <gtest/gtest.h>

namespace sd {
namespace latencies_test {

std::size_t bucket(std::uint64_t us) {
  Latencies latencies;
  latencies.add(us);
  return static_cast<std::size_t>(std::ranges::find(latencies.counts, 1u) - latencies.counts.begin());
}

TEST(Latencies, EachTimeCountsInTheFirstBucketWhoseBoundItDoesNotExceed) {
  EXPECT_EQ(bucket(0), 0u);
  for (std::size_t i = 0; i < Latencies::bounded; ++i) {
    EXPECT_EQ(bucket(Latencies::bound_us(i)), i);
    EXPECT_EQ(bucket(Latencies::bound_us(i) + 1), i + 1);
  }
  EXPECT_EQ(bucket(UINT64_MAX), Latencies::bounded);
}

}  // namespace latencies_test
}  // namespace sd
