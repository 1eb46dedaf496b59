#include "core/vdi_jobs/coded_rows.hpp"

#include <gtest/gtest.h>

namespace sd::coded_rows_test {

using Ranges = std::vector<BlockRange>;

Blocks blocks(std::initializer_list<std::uint32_t> numbers) {
  Blocks set;
  for (const std::uint32_t number : numbers) set.set(number);
  return set;
}

Blocks split_by(Redundancy code, const Blocks& theirs) { return split_rows(ec::Geometry(code), ~theirs, theirs); }

TEST(CodedRows, ARowHasOneBlockOfEachUnit) {
  EXPECT_EQ(split_by({2, 1}, blocks({17})), blocks({17, 25}));
  EXPECT_EQ(split_by({4, 2}, blocks({6})), blocks({2, 6, 10, 14}));
  EXPECT_EQ(split_by({3, 1}, blocks({4})), blocks({3, 4, 5}));
  EXPECT_EQ(split_by({5, 1}, blocks({1023})), blocks_between(1020, 1024));
}

TEST(CodedRows, ARowOfOneObjectIsNotSplit) {
  EXPECT_TRUE(split_by({2, 1}, blocks({1, 9})).none());
  EXPECT_TRUE(split_rows(ec::Geometry({2, 1}), blocks({2}), blocks({1})).none());
}

TEST(CodedRows, AWriteAcrossUnitsSplitsItsWholeStripe) {
  EXPECT_EQ(split_by({2, 1}, blocks({7, 8})), blocks_between(0, 16));
  EXPECT_EQ(split_by({2, 1}, blocks({15, 16})), blocks({7, 15, 16, 24}));
}

TEST(CodedRows, WholeStripesAreFreedApartFromPartialOnes) {
  const Blocks garbage = blocks_between(3, 50) | blocks_between(70, 90);
  EXPECT_EQ(ranges_to_free(16, garbage, ~garbage), (Ranges{{3, 16}, {16, 48}, {48, 50}, {70, 90}}));
  EXPECT_EQ(ranges_to_free(1, garbage, ~garbage), (Ranges{{3, 50}, {70, 90}}));
  EXPECT_EQ(ranges_to_free(3, blocks({1023}), blocks({1000})), (Ranges{{1002, 1024}}));
}

}  // namespace sd::coded_rows_test
