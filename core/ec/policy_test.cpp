#include "core/ec/policy.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace sd::ec {
namespace policy_test {

using ::testing::HasSubstr;

TEST(EcPolicy, EveryPolicyIsReadBackFromItsTextAndItsByte) {
  int policies = 0;
  for (unsigned byte = 0; byte < 256; ++byte) {
    const auto policy = policy_of_byte(static_cast<std::uint8_t>(byte));
    EXPECT_EQ(policy.has_value(), byte >> 4 != 0 && (byte & 15) != 0) << byte;
    if (!policy) continue;
    ++policies;
    EXPECT_EQ(policy->byte(), byte);
    EXPECT_LE(policy->strips(), max_strips);
    EXPECT_EQ(parse_policy(to_string(*policy)), *policy);
  }
  EXPECT_EQ(policies, 15 * 15);
}

TEST(EcPolicy, TheByteIsTheReferences) {
  EXPECT_EQ((EcPolicy{4, 2}.byte()), 0x42);
  EXPECT_EQ((EcPolicy{15, 15}.byte()), 0xff);
  EXPECT_EQ(to_string(EcPolicy{4, 2}), "4:2");
}

TEST(EcPolicy, WhatIsNoPolicyIsRefusedWithTheRightForm) {
  for (const auto* text :
       {"",     ":",    "3",     "4",    "4:",   ":2",   "0:1",   "4:0",   "16:2", "2:16",
        "-4:2", "+4:2", "4:2:1", "4:2 ", " 4:2", "4 :2", "0x4:2", "4.0:2", "4/2",  "99999999999999999999:2",
        "a:b"}) {
    const auto policy = parse_policy(text);
    ASSERT_FALSE(policy) << text;
    EXPECT_THAT(policy.error(), HasSubstr("for example, 4:2")) << text;
  }
}

TEST(EcPolicy, TheErrorNamesWhatIsWrong) {
  EXPECT_THAT(parse_policy("3").error(), HasSubstr("\"3\" is not an erasure coding policy"));
  EXPECT_THAT(parse_policy("0:1").error(), HasSubstr("has no data strip"));
  EXPECT_THAT(parse_policy("4:0").error(), HasSubstr("would not survive any loss"));
  EXPECT_THAT(parse_policy("16:2").error(), HasSubstr("more than 15 data strips"));
  EXPECT_THAT(parse_policy("2:16").error(), HasSubstr("more than 15 parity strips"));
  const auto long_one = parse_policy(std::string(100'000, '\n'));
  EXPECT_LT(long_one.error().size(), 300u);
  EXPECT_EQ(long_one.error().find('\n'), std::string::npos);
}

}  // namespace policy_test
}  // namespace sd::ec
