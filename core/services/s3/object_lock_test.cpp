#include "core/services/s3/object_lock.hpp"

#include <gtest/gtest.h>

#include "core/services/s3/documents.hpp"

namespace sd::s3 {
namespace object_lock_test {

constexpr Retention governance{LockMode::governance, 100}, compliance{LockMode::compliance, 100};

TEST(ObjectLock, OnlyGovernanceCanBeBypassed) {
  EXPECT_TRUE(check_removal({governance}, Bypass::no, 99));
  EXPECT_FALSE(check_removal({governance}, Bypass::governance, 99));
  EXPECT_TRUE(check_removal({compliance}, Bypass::governance, 99));
  EXPECT_FALSE(check_removal({compliance, LegalHold::off}, Bypass::no, 100));
  EXPECT_TRUE(check_removal({governance, LegalHold::on}, Bypass::governance, 100));
}

TEST(ObjectLock, ARetentionInForceCanOnlyBeExtended) {
  EXPECT_FALSE(check_change(compliance, {LockMode::compliance, 101}, Bypass::no, 0));
  for (const Retention& to : {Retention{}, {LockMode::compliance, 99}, {LockMode::governance, 200}}) {
    EXPECT_TRUE(check_change(compliance, to, Bypass::governance, 0));
    EXPECT_FALSE(check_change(compliance, to, Bypass::no, 100));
    EXPECT_FALSE(check_change(governance, to, Bypass::governance, 0));
  }
  EXPECT_TRUE(check_change(governance, compliance, Bypass::no, 0));
}

TEST(ObjectLock, ADefaultInYearsCoversLeapDays) {
  const auto configuration = parse_lock_configuration(render(LockConfiguration{LockMode::compliance, 5, true})).value();
  EXPECT_EQ(configuration.retention_from(http::parse_iso_date("2028-01-01").value()).until,
            http::parse_iso_date("2033-01-01"));
  EXPECT_FALSE(parse_lock_configuration(render(LockConfiguration{})).value().retention_from(1));
  for (const std::int64_t years : {-1, 0, 101})
    EXPECT_FALSE(parse_lock_configuration(render(LockConfiguration{LockMode::compliance, years, true})));
}

TEST(ObjectLock, ARetentionNeedsAModeAndAFutureDate) {
  http::Headers headers;
  set_lock_headers(headers, {compliance, LegalHold::on});
  EXPECT_EQ(lock_of_headers(headers, 99).value(), (ObjectLock{compliance, LegalHold::on}));
  EXPECT_FALSE(lock_of_headers(headers, 100));
  headers.remove(lock_mode_header);
  EXPECT_FALSE(lock_of_headers(headers, 99));
  EXPECT_FALSE(lock_of_headers({{std::string(legal_hold_header), "yes"}}, 0));
  EXPECT_EQ(parse_retention(render(governance), 0).value(), governance);
  EXPECT_EQ(parse_retention("<Retention/>", 0).value(), Retention{});
  for (const char* xml : {"", "<Retention><mode/></Retention>", "<Retention><Mode>GOVERNANCE</Mode></Retention>"})
    EXPECT_FALSE(parse_retention(xml, 0)) << xml;
}

TEST(ObjectLock, PoliciesSeeRemainingDaysRoundedUp) {
  constexpr std::string_view key = "s3:object-lock-remaining-retention-days";
  EXPECT_EQ(lock_condition_value({{LockMode::governance, ms_per_day + 1}}, key, 0), "2");
  EXPECT_FALSE(lock_condition_value({}, key, 0));
}

}  // namespace object_lock_test
}  // namespace sd::s3
