#include "core/services/s3/policy.hpp"

#include <gtest/gtest.h>

namespace sd::s3 {
namespace policy_test {

using Effect = Policy::Effect;

std::string document(const std::string& rest, const std::string& effect = "Allow") {
  return R"({"Statement": {"Effect": ")" + effect + R"(", "Principal": "*", "Action": "s3:GetObject", )" + rest + "}}";
}
std::string with_condition(const std::string& condition, const std::string& effect = "Allow") {
  return document(R"("Resource": "*", "Condition": {)" + condition + "}", effect);
}

bool covers(const std::string& pattern, std::string_view resource, std::string_view user = "") {
  const auto policy = Policy::parse(document(R"("Resource": "arn:aws:s3:::)" + pattern + '"'), "b");
  return policy.value().evaluate({user, "s3:GetObject", resource, {}}) == Effect::allow;
}

bool holds(const std::string& name, const std::string& wanted, const std::optional<std::string>& value) {
  return Condition::make(name, "key", {wanted}).value().holds({"", "", "", [&](std::string_view) { return value; }});
}

TEST(Policy, AResourceIsEverythingAfterTheFifthColon) {
  EXPECT_TRUE(covers("b/sha256:*", "b/sha256:1"));
  EXPECT_FALSE(covers("b/sha256:*", "b/private"));
  EXPECT_TRUE(covers("b/logs/12:00/*", "b/logs/12:00/a"));
  EXPECT_TRUE(covers("b/?", "b/ä"));
}

TEST(Policy, AVariableStandsForTheUserAndIsNoWildcard) {
  EXPECT_TRUE(covers("b/${aws:username}/*", "b/alice/a", "alice"));
  EXPECT_FALSE(covers("b/${aws:username}/*", "b/alice/a", "bob"));
  EXPECT_FALSE(covers("b/${aws:username}/*", "b/alice/a", "*"));
  EXPECT_FALSE(covers("b/${aws:username}*", "b/alice/a", ""));
}

TEST(Policy, VariablesHaveEscapesAndDefaults) {
  EXPECT_TRUE(covers("b/${AWS:UserName}/*", "b/*/a", "*"));
  EXPECT_TRUE(covers("b/${*}${?}${$}{a}?", "b/*?${a}x"));
  for (const char* resource : {"b/", "b/a"}) EXPECT_FALSE(covers("b/${*}", resource) || covers("b/${?}", resource));
  EXPECT_TRUE(covers("b/${aws:username, 'it''s}'}/*", "b/it's}/a"));
  EXPECT_FALSE(covers("b/${aws:username, 'guest'}", "b/guest", "alice"));
  EXPECT_FALSE(covers("b/${aws:username, '*'}", "b/a"));
  EXPECT_TRUE(covers("b/${aws:PrincipalType}", "b/Anonymous"));
  for (const char* text : {"${", "${}", "${aws:userid", "${aws:userid, a}", "${aws:userid, 'a}", "${other, 'a'}"})
    EXPECT_TRUE(has_unknown_variable(text)) << text;
}

TEST(Condition, AValueFromTheRequestIsNeitherAWildcardNorAVariable) {
  const auto like = [](const std::string& referer, const std::string& prefix) {
    const auto value = [&](std::string_view key) { return key == "s3:prefix" ? prefix : referer; };
    return Condition::make("StringLike", "s3:prefix", {"${aws:Referer}/*"}).value().holds({"a", "", "", value});
  };
  EXPECT_TRUE(like("a", "a/1"));
  for (const char* referer : {"*", "?", "${aws:username}"}) EXPECT_FALSE(like(referer, "a/1")) << referer;
}

TEST(Policy, WhatWouldBeMisreadIsRefusedAndGrantsNothingIfStored) {
  for (const std::string& text :
       {document(R"("Resource": "*", "Conditions": {})"), document(R"("NotResource": [])"),
        document(R"("Resource": "*", "NotAction": "s3:PutObject")"), document(R"("Resource": "arn:aws:s3:::other:*")"),
        document(R"("NotResource": "arn:aws:s3:::b/${aws:PrincipalTag/a}")"),
        with_condition(R"("StringNotEquals": {"aws:Unknown": "a"})"),
        with_condition(R"("NotIpAddress": {"aws:SourceIp": "10.0.0/8"})"),
        with_condition(R"("NotNull": {"s3:prefix": "true"})")}) {
    EXPECT_FALSE(Policy::parse(text, "b")) << text;
    EXPECT_NE(Policy::load(text, "b").evaluate({"", "s3:GetObject", "b/k", {}}), Effect::allow) << text;
  }
  EXPECT_FALSE(Policy::parse(with_condition(R"("Null": {"s3:prefix": "false"}, "Null": {})"), "b"));
}

TEST(Policy, AStoredDenialStaysInForce) {
  for (const std::string& text : {document(R"("Resource": "*", "Comment": "")", "Deny"), std::string("unreadable")})
    EXPECT_EQ(Policy::load(text, "b").evaluate({"", "s3:GetObject", "b/k", {}}), Effect::deny) << text;
}

TEST(Policy, AServiceIsNoUser) {
  const auto policy = Policy::parse(
      R"({"Statement": {"Effect": "Allow", "Principal": {"Service": "*"}, "Action": "*", "Resource": "*"}})", "b");
  EXPECT_EQ(policy.value().evaluate({"alice", "s3:GetObject", "b/k", {}}), Effect::none);
}

TEST(Policy, IsPublicUnlessLimitedToFixedSources) {
  const auto is_public = [](const char* condition) {
    return Policy::parse(with_condition(condition), "b").value().is_public();
  };
  for (const auto* condition :
       {R"("DateLessThan": {"aws:CurrentTime": "2099-01-01"})", R"("StringLike": {"aws:Referer": "a"})",
        R"("IpAddress": {"aws:SourceIp": ["10.0.0.0/8", "0.0.0.0/1"]})", R"("IpAddress": {"aws:SourceIp": "::/64"})",
        R"("NotIpAddress": {"aws:SourceIp": "10.0.0.1"})", R"("StringLike": {"aws:userid": "*"})",
        R"("StringEqualsIfExists": {"aws:SourceVpc": "a"})"})
    EXPECT_TRUE(is_public(condition)) << condition;
  for (const auto* condition :
       {R"("IpAddress": {"aws:SourceIp": ["10.0.0.0/8", "fd00::/48"]})", R"("StringEquals": {"aws:userid": "alice"})"})
    EXPECT_FALSE(is_public(condition)) << condition;
}

TEST(Condition, OperatorsCompareAsDocumented) {
  EXPECT_TRUE(holds("IpAddress", "fd00::/8", "fd00::1"));
  EXPECT_TRUE(holds("IpAddress", "10.0.0.0/8", "::ffff:10.1.2.3"));
  EXPECT_FALSE(holds("NotIpAddress", "10.0.0.0/8", "10.1.2.3"));
  EXPECT_TRUE(holds("DateGreaterThan", "86400", "1970-01-03T00:00:00Z"));
  EXPECT_TRUE(holds("NumericLessThanEquals", "5", "5"));
  EXPECT_FALSE(holds("NumericLessThan", "5", "5"));
  EXPECT_TRUE(holds("NumericNotEquals", "5", "6"));
  EXPECT_TRUE(holds("Null", "True", std::nullopt));
  EXPECT_FALSE(holds("Null", "true", ""));
  EXPECT_TRUE(holds("StringNotEquals", "a", std::nullopt));
  EXPECT_FALSE(holds("ForAnyValue:StringNotEquals", "a", std::nullopt));
  EXPECT_TRUE(holds("ForAllValues:StringEquals", "a", std::nullopt));
}

}  // namespace policy_test
}  // namespace sd::s3
