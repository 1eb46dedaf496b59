#include "core/gateway/trim_parts.hpp"

#include <gtest/gtest.h>

namespace sd::trim_parts_test {

constexpr std::uint64_t kb = 1024, object = limits::object_size;

TEST(TrimParts, PartialStripesAreSplitOff) {
  const Redundancy code = Redundancy{2, 1};
  ASSERT_EQ(ec::Geometry(code).stripe(), 64 * kb);
  EXPECT_EQ(split_trim(code, false, 4 * kb, object),
            (TrimParts{{4 * kb, 60 * kb}, {64 * kb, object - 64 * kb}, {object, 4 * kb}}));
  EXPECT_EQ(split_trim(code, false, 0, 65 * kb), (TrimParts{{0, 64 * kb}, {64 * kb, kb}}));
  EXPECT_EQ(split_trim(code, false, 64 * kb, object), TrimParts{});
  EXPECT_EQ(split_trim(code, false, 4 * kb, 100 * kb), TrimParts{});
  EXPECT_EQ(split_trim(redundancy_of(3, 0), false, 4 * kb, object), TrimParts{});
}

TEST(TrimParts, TheLastStripeOfAnObjectMayBeShort) {
  const Redundancy code{3, 1};
  ASSERT_EQ(ec::Geometry(code).stripe(), 12 * kb);
  EXPECT_EQ(split_trim(code, false, object - kb, 14 * kb),
            (TrimParts{{object - kb, kb}, {object, 12 * kb}, {object + 12 * kb, kb}}));
  EXPECT_EQ(split_trim(code, false, 12 * kb, object - 12 * kb), TrimParts{});
}

TEST(TrimParts, NoSharedPieceIsTorn) {
  const Redundancy code{3, 1};
  EXPECT_EQ(split_trim(code, true, 128 * kb, 128 * kb), TrimParts{});
  EXPECT_EQ(split_trim(code, true, 128 * kb, 640 * kb), (TrimParts{{128 * kb, 256 * kb}, {384 * kb, 384 * kb}}));
}

}  // namespace sd::trim_parts_test
