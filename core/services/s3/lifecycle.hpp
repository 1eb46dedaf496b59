// Lifecycle rules: when the object versions and unfinished uploads of a bucket expire.
// https://docs.aws.amazon.com/AmazonS3/latest/userguide/object-lifecycle-mgmt.html
#pragma once
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/services/http/date.hpp"
#include "core/services/s3/documents.hpp"

namespace sd::s3 {

inline constexpr std::size_t max_lifecycle_rules = 1000, max_kept_versions = 100;

struct LifecycleRule {
  std::string id;
  bool enabled = false;

  // The filter. All parts must match.
  std::string prefix;
  Tags tags;
  std::optional<std::uint64_t> larger_than, smaller_than;
  bool legacy_prefix = false;  // written as <Prefix> without <Filter>

  // The actions.
  std::optional<std::uint64_t> days;
  std::optional<http::Moment> date;
  std::optional<bool> expired_markers;
  std::optional<std::uint64_t> noncurrent_days, kept_versions, upload_days;

  friend bool operator==(const LifecycleRule&, const LifecycleRule&) = default;
};

// What the rules need to know about an object version.
struct VersionFacts {
  std::string_view key;
  std::string_view tags = {};  // in the form of to_text(Tags)
  std::uint64_t size = 0;
  // When it was stored or, if it is noncurrent, when the next newer version was.
  http::Moment since = 0;
  std::size_t newer = 0;  // versions and delete markers; 0: it is current. Exact up to max_kept_versions + 1.
  bool delete_marker = false;
  bool has_older = false;  // matters only for a current delete marker
};

struct Expiration {
  http::Moment at = 0;
  std::string_view rule;  // its ID; valid as long as the Lifecycle
};

struct Lifecycle {
  std::vector<LifecycleRule> rules;

  // The earliest expiration by any enabled rule. Periods are rounded up to midnight UTC, unless a test has shortened
  // the day.
  std::optional<Expiration> of_version(const VersionFacts& version, std::int64_t day_ms = ms_per_day) const;
  std::optional<Expiration> of_upload(std::string_view key, http::Moment started,
                                      std::int64_t day_ms = ms_per_day) const;

  // The first key at or after `key` whose versions a rule may expire. A scan can skip the keys in between.
  std::optional<std::string_view> first_covered(std::string_view key) const;
};

// Refuses unknown and repeated elements, because a rule with a misspelt filter would delete everything. Rules without
// an ID get one. Transitions fail with InvalidStorageClass.
std::expected<Lifecycle, Error> parse_lifecycle(std::string_view xml);
std::string render(const Lifecycle& lifecycle);

// The value of x-amz-expiration.
std::string expiration_header(const Expiration& expiration);

}  // namespace sd::s3
