#include "core/space/writable_space.hpp"

#include <gtest/gtest.h>

namespace sd::client {
namespace writable_space_test {

TEST(WritableSpace, EndsWithTheFirstNodeThatIsFull) {
  const NodeRoom nodes[] = {{1, 10, 600}, {2, 10, 9000}, {3, 10, 9000}};
  EXPECT_EQ(writable_space(nodes, Redundancy::copies(1)), 1800u);
  EXPECT_EQ(writable_space(nodes, Redundancy::copies(2)), 900u);
  EXPECT_EQ(writable_space(nodes, Redundancy::copies(3)), 600u);
  EXPECT_EQ(writable_space(nodes, Redundancy::copies(5)), 600u);
  EXPECT_EQ(writable_space(nodes, Redundancy{2, 1}), 1200u);
  EXPECT_EQ(writable_space(nodes, Redundancy{4, 2}), 0u);
  EXPECT_EQ(writable_space({}, Redundancy::copies(1)), 0u);
}

TEST(WritableSpace, ALargeZoneTakesOneCopyOnly) {
  const NodeRoom nodes[] = {{1, 50, 5000}, {1, 50, 5000}, {2, 10, 1000}, {3, 10, 1000}};
  EXPECT_EQ(writable_space(nodes, Redundancy::copies(2)), 2000u);
}

}  // namespace writable_space_test
}  // namespace sd::client
