#include "apps/dog/arguments/quantities.hpp"

#include <gtest/gtest.h>

#include "runtime/backup/error.hpp"

namespace sd::dog::quantities_test {

using backup::CommandError;

TEST(Quantities, NumbersAreNeverOctalAndNeverWrap) {
  for (const char* text : {"30", "030", "+030", " 30 ", "0x1e", "3_0"}) EXPECT_EQ(read_number(text), 30u) << text;
  EXPECT_EQ(read_number("18446744073709551615"), UINT64_MAX);
  for (const char* bad : {"", " ", "-1", "1.5", "1e3", "5m", "0x", "18446744073709551616", "0x10000000000000000"})
    EXPECT_FALSE(read_number(bad)) << bad;
}

TEST(Quantities, ABareNumberHasTheUnitOfItsOption) {
  for (const char* text : {"0300", "5m", "5 Min"}) EXPECT_EQ(read_number(text, options::Unit::seconds), 300u) << text;
  for (const char* text : {"14", "2w"}) EXPECT_EQ(read_number(text, options::Unit::days), 14u) << text;
  for (const char* text : {"090", "1m30", "1.5min"}) EXPECT_EQ(duration_argument(text, true), 90u) << text;
  EXPECT_EQ(quota_argument("0500"), 500u);
}

TEST(Quantities, DurationsNeedUnambiguousUnits) {
  for (const char* day : {"1d", "24hrs", "daily", " 1 day ", "23 hours 60 mins", "86400s"})
    EXPECT_EQ(duration_argument(day), 86400u) << day;
  EXPECT_EQ(duration_argument("0"), 0u);
  EXPECT_EQ(duration_argument("3660d"), 3660u * 86400);
  for (const char* bad : {"", "7", "d", "-1d", "1M", "5ms", "1h30", "1 month", "3661d", "99999999999999999999s"})
    EXPECT_THROW(duration_argument(bad), CommandError) << bad;
}

TEST(Quantities, ALimitIsAboveZeroOrNone) {
  EXPECT_EQ(limit_argument("--busy", "2M/s"), 2u << 20);
  EXPECT_EQ(limit_argument("--busy", "None"), 0u);
  for (const char* bad : {"0", "10Mb/s", "fast", "16384P"})
    EXPECT_THROW(limit_argument("--busy", bad), CommandError) << bad;
}

}  // namespace sd::dog::quantities_test
