#include "core/ec/layout.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

namespace sd::ec {
namespace layout_test {

using ::testing::ElementsAre;
constexpr std::uint32_t KB = 1024;

std::vector<StripPiece> pieces(const Layout& layout, std::uint32_t offset, std::uint32_t length) {
  std::vector<StripPiece> all;
  layout.for_each_piece(offset, length, [&](StripPiece piece) { all.push_back(piece); });
  return all;
}

std::vector<ObjectPiece> object_pieces(const Layout& layout, unsigned strip, std::uint32_t offset,
                                       std::uint32_t length) {
  std::vector<ObjectPiece> all;
  layout.for_each_object_piece(strip, offset, length, [&](ObjectPiece piece) { all.push_back(piece); });
  return all;
}

// Part of the on-disk format: these numbers never change.
TEST(EcLayout, UnitsAndSizesOfStripsAreThoseOfTheFormat) {
  struct Row {
    std::uint8_t data;
    std::uint32_t unit, strip_size;
  };
  for (const Row row : {Row{1, 64 * KB, 4096 * KB},
                        {2, 32 * KB, 2048 * KB},
                        {3, 4 * KB, 1368 * KB},
                        {4, 16 * KB, 1024 * KB},
                        {5, 4 * KB, 820 * KB},
                        {7, 4 * KB, 588 * KB},
                        {8, 8 * KB, 512 * KB},
                        {15, 4 * KB, 276 * KB}}) {
    const Layout layout({row.data, 2});
    EXPECT_EQ(layout.unit(), row.unit) << int{row.data};
    EXPECT_EQ(layout.strip_size(), row.strip_size) << int{row.data};
  }
}

TEST(EcLayout, AStripIsTheObjectsShareRoundedUpToABlock) {
  for (std::uint8_t data = 1; data <= max_data; ++data)
    for (const std::uint32_t size : {4 * KB, 60 * KB, 64 * KB, 68 * KB, 1000 * KB, 4096 * KB}) {
      const std::uint32_t share = (size + data - 1) / data;
      EXPECT_EQ(Layout({data, 1}, size).strip_size(), (share + 4 * KB - 1) / (4 * KB) * (4 * KB))
          << int{data} << " " << size;
    }
}

TEST(EcLayout, AChunkIsOneStripeWhereBlocksDivideEvenly) {
  EXPECT_THAT(pieces(Layout({4, 2}), 64 * KB, 64 * KB),
              ElementsAre(StripPiece{0, 16 * KB, 16 * KB, 0}, StripPiece{1, 16 * KB, 16 * KB, 16 * KB},
                          StripPiece{2, 16 * KB, 16 * KB, 32 * KB}, StripPiece{3, 16 * KB, 16 * KB, 48 * KB}));
}

TEST(EcLayout, BlocksAreDealtOutInTurnForOtherPolicies) {
  EXPECT_THAT(pieces(Layout({3, 2}), 8 * KB, 12 * KB),
              ElementsAre(StripPiece{2, 0, 4 * KB, 0}, StripPiece{0, 4 * KB, 4 * KB, 4 * KB},
                          StripPiece{1, 4 * KB, 4 * KB, 8 * KB}));
}

TEST(EcLayout, ASmallWriteTouchesOneStrip) {
  EXPECT_THAT(pieces(Layout({2, 1}), 36 * KB, 4 * KB), ElementsAre(StripPiece{1, 4 * KB, 4 * KB, 0}));
  EXPECT_THAT(pieces(Layout({2, 1}), 100, 1), ElementsAre(StripPiece{0, 100, 1, 0}));
  EXPECT_THAT(pieces(Layout({2, 1}), 4096 * KB, 0), ElementsAre());
}

TEST(EcLayout, ACopyIsTheObjectItself) {
  EXPECT_THAT(pieces(Layout({1, 2}), 10, 1000 * KB), ElementsAre(StripPiece{0, 10, 1000 * KB, 0}));
}

// 1024 blocks are 341 stripes of three and one block more, so strips 1 and 2 end with a block of padding.
TEST(EcLayout, BytesBeyondTheObjectsEndArePadding) {
  const Layout layout({3, 2});
  EXPECT_THAT(object_pieces(layout, 0, 1364 * KB, 4 * KB), ElementsAre(ObjectPiece{4092 * KB, 4 * KB, 0, false}));
  EXPECT_THAT(object_pieces(layout, 1, 1364 * KB, 4 * KB), ElementsAre(ObjectPiece{4096 * KB, 4 * KB, 0, true}));
  EXPECT_THAT(object_pieces(layout, 2, 1360 * KB, 8 * KB),
              ElementsAre(ObjectPiece{4088 * KB, 4 * KB, 0, false}, ObjectPiece{4100 * KB, 4 * KB, 4 * KB, true}));
}

TEST(EcLayout, StripesAreWholeOnlyIfEveryByteIsWritten) {
  const Layout layout({4, 2});
  EXPECT_EQ(layout.stripes_of(0, 64 * KB), (StripeRange{0, 1, 0, 1}));
  EXPECT_EQ(layout.stripes_of(0, 64 * KB - 1), (StripeRange{0, 1, 0, 0}));
  EXPECT_EQ(layout.stripes_of(1, 128 * KB), (StripeRange{0, 3, 1, 2}));
  EXPECT_EQ(layout.stripes_of(60 * KB, 8 * KB), (StripeRange{0, 2, 0, 0}));
  EXPECT_EQ(layout.stripes_of(64 * KB, 0), (StripeRange{1, 1, 1, 1}));
  EXPECT_EQ(layout.stripes_of(0, 4096 * KB), (StripeRange{0, 64, 0, 64}));
}

TEST(EcLayout, AWriteUpToTheObjectsEndCoversThePaddingBehindIt) {
  const Layout layout({3, 2});
  EXPECT_EQ(layout.stripes_of(4092 * KB, 4 * KB), (StripeRange{341, 342, 341, 342}));
  EXPECT_EQ(layout.stripes_of(4092 * KB, 4 * KB - 1), (StripeRange{341, 342, 341, 341}));
}

}  // namespace layout_test
}  // namespace sd::ec
