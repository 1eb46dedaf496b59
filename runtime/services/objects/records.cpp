#include "runtime/services/objects/records.hpp"

#include <fmt/format.h>

#include <charconv>
#include "core/services/http/text.hpp"

namespace sd::http {

std::string version_text(std::int64_t version) {
  return version == null_version ? "null" : fmt::format("{:016x}", version);
}

std::string Object::version_text() const { return null_version ? "null" : http::version_text(version); }

std::uint64_t Object::stored_size() const {
  return is_static_manifest(*this) ? parse_number(headers.get(manifest_size)).value_or(0) : size;
}

void parse_settings(Bucket& bucket) {
  if (const std::string* policy = bucket.setting("policy"))
    bucket.policy = std::make_shared<const s3::Policy>(s3::Policy::load(*policy, bucket.name));
  if (const std::string* rules = bucket.setting("lifecycle"))
    bucket.lifecycle = std::make_shared<const s3::Lifecycle>(s3::parse_lifecycle(*rules).value_or(s3::Lifecycle()));
  if (const std::string* lock = bucket.setting("object-lock"))
    bucket.lock = s3::parse_lock_configuration(*lock).value_or(s3::LockConfiguration());
}

std::optional<std::int64_t> parse_version(std::string_view text) {
  if (text == "null") return http::null_version;
  std::int64_t version = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), version, 16);
  if (error != std::errc() || end != text.data() + text.size() || version < 0) return std::nullopt;
  return version;
}

}  // namespace sd::http
