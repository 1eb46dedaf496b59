#include "runtime/services/objects/records.hpp"

#include <fmt/format.h>

#include <charconv>

namespace sd::http {

std::string version_text(std::int64_t version) {
  return version == null_version ? "null" : fmt::format("{:016x}", version);
}

std::string Object::version_text() const { return null_version ? "null" : http::version_text(version); }

std::optional<std::int64_t> parse_version(std::string_view text) {
  if (text == "null") return http::null_version;
  std::int64_t version = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), version, 16);
  if (error != std::errc() || end != text.data() + text.size() || version < 0) return std::nullopt;
  return version;
}

}  // namespace sd::http
