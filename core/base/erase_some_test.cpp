#include "core/base/erase_some.hpp"

#include <gtest/gtest.h>

#include <map>

namespace sd::erase_some_test {

TEST(EraseSome, ChecksEachEntryOnceInBoundedSteps) {
  for (const std::size_t size : {0u, 1u, 64u, 640u}) {
    std::map<std::size_t, int> map;
    for (std::size_t key = 0; key < size; ++key) map[key] = 0;
    std::size_t next = size / 2, checks = 0, calls = 0;
    for (; checks < size; ++calls)
      erase_some_if(map, next, [&](auto& entry) {
        ++checks;
        ++entry.second;
        return entry.first % 2 == 1;
      });
    EXPECT_EQ(calls, (size + entries_checked_at_once - 1) / entries_checked_at_once);
    EXPECT_EQ(map.size(), (size + 1) / 2);
    for (const auto& [key, count] : map) EXPECT_EQ(count, 1) << key;
  }
}

}  // namespace sd::erase_some_test
