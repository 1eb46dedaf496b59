// Object lock: retention periods and legal holds, which keep an object version from being removed.
// https://docs.aws.amazon.com/AmazonS3/latest/userguide/object-lock.html
#pragma once
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>

#include "core/services/http/date.hpp"
#include "core/services/http/headers.hpp"
#include "core/services/s3/error.hpp"

namespace sd::s3 {

// The values of both are stored.
enum class LockMode : std::uint8_t { none, governance, compliance };
enum class LegalHold : std::uint8_t { unset, off, on };

// Whether a request asks to bypass GOVERNANCE retention, and is allowed to.
enum class Bypass : bool { no, governance };

inline constexpr std::string_view lock_mode_header = "x-amz-object-lock-mode",
                                  lock_until_header = "x-amz-object-lock-retain-until-date",
                                  legal_hold_header = "x-amz-object-lock-legal-hold";

struct Retention {
  LockMode mode = LockMode::none;
  http::Moment until = 0;  // 0 without a mode; before the year 10000
  explicit operator bool() const { return mode != LockMode::none; }
  friend bool operator==(const Retention&, const Retention&) = default;
};

// Of one object version.
struct ObjectLock {
  Retention retention{};
  LegalHold hold = LegalHold::unset;
  bool protects(http::Moment now) const { return hold == LegalHold::on || now < retention.until; }
  friend bool operator==(const ObjectLock&, const ObjectLock&) = default;
};

// Of a bucket that has object lock: the default retention of new versions, if there is a mode.
struct LockConfiguration {
  LockMode mode = LockMode::none;
  std::int64_t period = 0;
  bool in_years = false;  // otherwise in days
  Retention retention_from(http::Moment now) const;
};

// Both fail with AccessDenied and the reason. A retention can always be extended in the same mode.
std::optional<Error> check_removal(const ObjectLock& lock, Bypass bypass, http::Moment now);
std::optional<Error> check_change(const Retention& from, const Retention& to, Bypass bypass, http::Moment now);

std::expected<LockConfiguration, Error> parse_lock_configuration(std::string_view xml);
// An empty <Retention> removes the retention. A date must be later than `now`.
std::expected<Retention, Error> parse_retention(std::string_view xml, http::Moment now);
std::expected<LegalHold, Error> parse_legal_hold(std::string_view xml);
std::string render(const LockConfiguration& configuration);
std::string render(const Retention& retention);
std::string render(LegalHold hold);

// The three x-amz-object-lock- headers. A date must be later than `now`.
std::expected<ObjectLock, Error> lock_of_headers(const http::Headers& headers, http::Moment now);
// Also removes the headers of the parts that `lock` does not have.
void set_lock_headers(http::Headers& headers, const ObjectLock& lock);

// The value of a policy's condition key "s3:object-lock-...", given in lowercase.
std::optional<std::string> lock_condition_value(const ObjectLock& lock, std::string_view key, http::Moment now);

}  // namespace sd::s3
