#include "core/services/s3/lifecycle.hpp"

#include <gtest/gtest.h>

namespace sd::s3 {
namespace lifecycle_test {

constexpr std::int64_t day = ms_per_day, never = -1;

std::string tag(const std::string& name, const std::string& content) {
  return "<" + name + ">" + content + "</" + name + ">";
}
std::string days(const std::string& count) { return tag("Expiration", tag("Days", count)); }
std::string rule(const std::string& actions, const std::string& filter = "", const std::string& status = "Enabled") {
  return tag("Rule", tag("Status", status) + tag("Filter", filter) + actions);
}
std::string abort_uploads() { return tag("AbortIncompleteMultipartUpload", tag("DaysAfterInitiation", "2")); }

Lifecycle parsed(const std::string& rules) {
  Lifecycle lifecycle = parse_lifecycle(tag("LifecycleConfiguration", rules)).value();
  EXPECT_EQ(parse_lifecycle(render(lifecycle)).value().rules, lifecycle.rules);
  return lifecycle;
}
std::string_view refusal(const std::string& rules) {
  const auto lifecycle = parse_lifecycle(tag("LifecycleConfiguration", rules));
  return lifecycle ? "accepted" : lifecycle.error().code;
}
http::Moment due(const std::string& rules, const VersionFacts& version) {
  return parsed(rules).of_version(version).value_or(Expiration{never, {}}).at;
}

TEST(Lifecycle, PeriodsEndAtMidnightAndTheEarliestEnabledRuleWins) {
  const Lifecycle rules =
      parsed(rule(days("5") + tag("ID", "rule-1")) + rule(days("3")) + rule(days("1"), "", "Disabled"));
  EXPECT_EQ(expiration_header(rules.of_version({.key = "k", .since = 1}).value()),
            R"(expiry-date="Mon, 05 Jan 1970 00:00:00 GMT", rule-id="rule-2")");
  EXPECT_EQ(rules.of_version({.key = "k", .since = 1}, 1000).value().at, 3001);
  EXPECT_EQ(due(rule(tag("Expiration", tag("Date", "1970-01-03T00:00:00Z"))), {.key = "k", .since = 9 * day}), 2 * day);
}

TEST(Lifecycle, EveryPartOfAFilterMustMatch) {
  const auto rules =
      rule(days("1"), tag("And", tag("Prefix", "a/") + tag("Tag", tag("Key", "k") + tag("Value", "v")) +
                                     tag("ObjectSizeGreaterThan", "4") + tag("ObjectSizeLessThan", "6")));
  EXPECT_EQ(due(rules, {"a/1", "x=y&k=v", 5}), day);
  for (const VersionFacts& version :
       {VersionFacts{"b/1", "k=v", 5}, {"a/1", "k=w", 5}, {"a/1", "", 5}, {"a/1", "k=v", 4}, {"a/1", "k=v", 6}})
    EXPECT_EQ(due(rules, version), never);
  EXPECT_EQ(due(rule(days("1"), tag("Prefix", " ")), {"a"}), never);
}

TEST(Lifecycle, TheNewestNoncurrentVersionsAreKept) {
  const auto rules =
      rule(tag("NoncurrentVersionExpiration", tag("NoncurrentDays", "1") + tag("NewerNoncurrentVersions", "2")));
  for (const std::size_t newer : {0u, 1u, 2u}) EXPECT_EQ(due(rules, {.key = "k", .newer = newer}), never);
  EXPECT_EQ(due(rules, {.key = "k", .since = day, .newer = 3}), 2 * day);
  EXPECT_EQ(due(rule(days("1")), {.key = "k", .newer = 1}), never);
}

TEST(Lifecycle, ADeleteMarkerStaysWhileItHidesAVersion) {
  const auto markers = rule(tag("Expiration", tag("ExpiredObjectDeleteMarker", "true")));
  EXPECT_EQ(due(markers + rule(days("1")), {.key = "k", .delete_marker = true, .has_older = true}), never);
  EXPECT_EQ(due(markers, {.key = "k", .delete_marker = true}), 0);
  EXPECT_EQ(due(rule(days("1")), {.key = "k", .delete_marker = true}), day);
  EXPECT_EQ(due(markers, {.key = "k"}), never);
}

TEST(Lifecycle, UploadsExpireOnlyByTheirOwnAction) {
  const Lifecycle rules = parsed(rule(abort_uploads(), tag("Prefix", "a")) + rule(days("1")));
  EXPECT_EQ(rules.of_upload("a", 1).value().at, 3 * day);
  EXPECT_FALSE(rules.of_upload("b", 1));
}

TEST(Lifecycle, AScanSkipsKeysThatNoRuleCovers) {
  const Lifecycle rules =
      parsed(rule(days("1"), tag("Prefix", "ä")) + rule(days("1"), tag("Prefix", "b")) + rule(abort_uploads()));
  EXPECT_EQ(rules.first_covered(""), "b");
  EXPECT_EQ(rules.first_covered("b1"), "b1");
  EXPECT_EQ(rules.first_covered("c"), "ä");
  EXPECT_FALSE(rules.first_covered("ö"));
}

TEST(Lifecycle, AMistakeInAFilterNeverSelectsEverything) {
  for (const std::string& filter : {tag("prefix", "a"), std::string("a"), tag("Prefix", "") + tag("Prefix", "a"),
                                    tag("Prefix", tag("Value", "a")), tag("And", tag("And", tag("Prefix", "a")))})
    EXPECT_EQ(refusal(rule(days("1"), filter)), "MalformedXML") << filter;
  EXPECT_EQ(refusal(tag("Rule", tag("Status", "Enabled") + days("1"))), "MalformedXML");
  EXPECT_EQ(refusal(rule(abort_uploads(), tag("ObjectSizeLessThan", "1"))), "InvalidRequest");
}

TEST(Lifecycle, InvalidActionsAreRefused) {
  for (const char* count : {"0", "-1", "", "1.5", "1000001", "18446744073709551617"})
    EXPECT_EQ(refusal(rule(days(count))), "InvalidArgument") << count;
  EXPECT_EQ(refusal(rule(tag("Expiration", tag("Date", "2030-01-01T01:00:00Z")))), "InvalidArgument");
  EXPECT_EQ(refusal(rule(tag("Expiration", tag("Date", "2030-01-01") + tag("Days", "1")))), "MalformedXML");
  EXPECT_EQ(refusal(rule(days("1") + tag("Transition", ""))), "InvalidStorageClass");
  EXPECT_EQ(refusal(rule("")), "InvalidRequest");
  std::string many;
  for (std::size_t i = 0; i < max_lifecycle_rules; ++i) many += rule(days("1"));
  EXPECT_EQ(refusal(many), "accepted");
  EXPECT_EQ(refusal(many + rule(days("1"))), "InvalidArgument");
}

}  // namespace lifecycle_test
}  // namespace sd::s3
