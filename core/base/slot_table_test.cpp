#include "core/base/slot_table.hpp"

#include <gtest/gtest.h>

#include <memory>

namespace sd::slot_table_test {

TEST(SlotTable, AValueEndsWithItsSlotAndItsNumberIsNotUsedAgain) {
  const auto counted = std::make_shared<int>();
  SlotTable<std::shared_ptr<int>> table;
  const std::uint64_t first = table.insert(counted);
  table.erase(first);
  EXPECT_EQ(counted.use_count(), 1);
  EXPECT_EQ(table.size(), 0u);

  const std::uint64_t second = table.insert(counted);
  EXPECT_EQ(static_cast<std::uint32_t>(second), static_cast<std::uint32_t>(first)) << "the slot is used again";
  table.erase(first);
  EXPECT_FALSE(table.take(first));
  EXPECT_EQ(table.size(), 1u);
  EXPECT_EQ(table.take(second), counted);
  EXPECT_EQ(table.find(second), nullptr);
  EXPECT_EQ(counted.use_count(), 1);
}

}  // namespace sd::slot_table_test
