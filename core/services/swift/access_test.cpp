#include "core/services/swift/access.hpp"

#include <gtest/gtest.h>

#include <vector>

namespace sd::swift::access_test {

TEST(SwiftAccess, AStoredListReadsBackUnchanged) {
  EXPECT_EQ(clean_list(".referrer: - *.example.com, .r:*", true), ".r:-.example.com,.r:*");
  std::vector<std::string> lists{".r:"};
  for (std::size_t i = 0; lists[i].size() < 8; ++i)
    for (const char next : std::string_view("*- .a")) lists.push_back(lists[i] + next);
  for (const std::string& list : lists) {
    const auto clean = clean_list(list, true);
    ASSERT_TRUE(!clean || clean_list(*clean, true) == clean) << list;
  }
}

}  // namespace sd::swift::access_test
