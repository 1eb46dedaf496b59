#include "core/base/runs.hpp"

#include <gtest/gtest.h>

namespace sd {
namespace runs_test {

TEST(RunsOfData, LeaveOutChunksOfZerosAndAreNoLongerThanWanted) {
  std::vector<std::byte> bytes(70);
  EXPECT_TRUE(runs_of_data(bytes, 10, 20).empty());
  for (const std::size_t at : {12u, 29u, 31u, 69u}) bytes[at] = std::byte{1};
  EXPECT_EQ(runs_of_data(bytes, 10, 20), (std::vector<sd::Run>{{10, 20}, {30, 10}, {60, 10}}));
  bytes.resize(65);
  bytes[64] = std::byte{1};
  EXPECT_EQ(runs_of_data(bytes, 10, 100), (std::vector<sd::Run>{{10, 30}, {60, 5}}));
  EXPECT_TRUE(runs_of_data({}, 10, 20).empty());
}

}  // namespace runs_test
}  // namespace sd
