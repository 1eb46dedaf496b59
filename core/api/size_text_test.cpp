#include "core/api/size_text.hpp"

#include <gtest/gtest.h>

namespace sd::client {
namespace size_text_test {

TEST(SizeText, SuffixesArePowersOf1024) {
  EXPECT_EQ(parse_size("4096"), 4096u);
  EXPECT_EQ(parse_size("2048K"), 2048u << 10);
  EXPECT_EQ(parse_size("512m"), 512u << 20);
  EXPECT_EQ(parse_size("20G"), 20ull << 30);
  EXPECT_EQ(parse_size("1T"), 1ull << 40);
  EXPECT_EQ(parse_size("16P"), 16ull << 50);
  EXPECT_EQ(parse_size("1GiB"), 1ull << 30);
  EXPECT_EQ(parse_size("1gb"), 1ull << 30);
  EXPECT_EQ(parse_size("20Gi"), 20ull << 30);
  EXPECT_EQ(parse_size("7B"), 7u);
}

TEST(SizeText, PartsOfAUnitAreExact) {
  EXPECT_EQ(parse_size("1.5G"), 3ull << 29);
  EXPECT_EQ(parse_size("0.25m"), 1u << 18);
  EXPECT_EQ(parse_size("0.001K"), 1u);
  EXPECT_EQ(parse_size("15.999P"), (15ull << 50) + (999ull << 50) / 1000);
}

TEST(SizeText, SpacesMaySurroundTheUnit) {
  for (const auto* text : {"20 G", "20.0 GiB", " 20G ", "20\tGB\r\n", "20\u00a0GiB"})
    EXPECT_EQ(parse_size(text), 20ull << 30) << text;
  for (const std::uint64_t bytes : {512ull, 3ull << 29, 16ull << 50}) EXPECT_EQ(parse_size(format_size(bytes)), bytes);
}

TEST(SizeText, AnythingElseIsNoSize) {
  for (const auto* text : {"", "K", "-1", "+1", " ", "1 0", "1 G B", "1X", "1Gx", "1GiBs", "1.G", ".5G", "1.5", "1.5B",
                           "1.2345G", "1,5G", "1i", "0x10", "1e3"})
    EXPECT_EQ(parse_size(text), std::unexpected(NoSize::malformed)) << text;
  for (const auto* text : {"18446744073709551616", "17179869184G", "16384P", "99999999999999999999K"})
    EXPECT_EQ(parse_size(text), std::unexpected(NoSize::too_large)) << text;
  EXPECT_EQ(parse_size("18446744073709551615"), UINT64_MAX);
}

TEST(SizeText, SizesAreShownRoundedDown) {
  EXPECT_EQ(format_size(0), "0 B");
  EXPECT_EQ(format_size(1023), "1023 B");
  EXPECT_EQ(format_size(1024), "1.0 KiB");
  EXPECT_EQ(format_size((1u << 20) - 1), "1023.9 KiB");
  EXPECT_EQ(format_size(20ull << 30), "20.0 GiB");
  EXPECT_EQ(format_size(UINT64_MAX), "15.9 EiB");
}

}  // namespace size_text_test
}  // namespace sd::client
