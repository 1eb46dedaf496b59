#include "core/services/s3/lifecycle.hpp"

#include <algorithm>

#include "core/services/http/text.hpp"

namespace sd::s3 {

namespace {

std::optional<http::Moment> after_days(http::Moment since, std::optional<std::uint64_t> days, std::int64_t day_ms) {
  if (!days) return std::nullopt;
  const http::Moment end = since + static_cast<std::int64_t>(*days) * day_ms;
  return day_ms == ms_per_day ? (end + day_ms - 1) / day_ms * day_ms : end;
}

bool passes_filter(const LifecycleRule& rule, std::uint64_t size, const Tags& tags) {
  return (!rule.larger_than || size > *rule.larger_than) && (!rule.smaller_than || size < *rule.smaller_than) &&
         std::ranges::all_of(rule.tags, [&](const auto& tag) { return std::ranges::find(tags, tag) != tags.end(); });
}

std::optional<http::Moment> expiry_by(const LifecycleRule& rule, const VersionFacts& version, std::int64_t day_ms) {
  if (version.newer > 0) {
    if (version.newer <= rule.kept_versions.value_or(0)) return std::nullopt;
    return after_days(version.since, rule.noncurrent_days, day_ms);
  }
  // Removing this marker would bring a deleted object back.
  if (version.delete_marker && version.has_older) return std::nullopt;
  if (version.delete_marker && rule.expired_markers.value_or(false)) return version.since;
  return rule.date ? rule.date : after_days(version.since, rule.days, day_ms);
}

template <typename When>
std::optional<Expiration> earliest_expiration(const Lifecycle& lifecycle, std::string_view key, const When& when) {
  std::optional<Expiration> earliest;
  for (const LifecycleRule& rule : lifecycle.rules) {
    if (!rule.enabled || !key.starts_with(rule.prefix)) continue;
    if (const auto at = when(rule); at && (!earliest || *at < earliest->at)) earliest = Expiration{*at, rule.id};
  }
  return earliest;
}

}  // namespace

std::optional<Expiration> Lifecycle::of_version(const VersionFacts& version, std::int64_t day_ms) const {
  const Tags tags = tags_of_text(version.tags);
  return earliest_expiration(*this, version.key, [&](const LifecycleRule& rule) {
    return passes_filter(rule, version.size, tags) ? expiry_by(rule, version, day_ms) : std::nullopt;
  });
}

std::optional<Expiration> Lifecycle::of_upload(std::string_view key, http::Moment started, std::int64_t day_ms) const {
  return earliest_expiration(*this, key,
                             [&](const LifecycleRule& rule) { return after_days(started, rule.upload_days, day_ms); });
}

std::optional<std::string_view> Lifecycle::first_covered(std::string_view key) const {
  std::optional<std::string_view> first;
  for (const LifecycleRule& rule : rules) {
    if (!rule.enabled || !(rule.days || rule.date || rule.noncurrent_days || rule.expired_markers.value_or(false)))
      continue;
    if (key.starts_with(rule.prefix)) return key;
    if (rule.prefix > key && (!first || rule.prefix < *first)) first = rule.prefix;
  }
  return first;
}

std::string expiration_header(const Expiration& expiration) {
  return "expiry-date=\"" + http::http_date(expiration.at) + "\", rule-id=\"" +
         http::percent_encode(expiration.rule, true) + '"';
}

}  // namespace sd::s3
