#include "runtime/bucket/s3_url.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <set>

#include "core/services/http/text.hpp"
#include "runtime/backup/error.hpp"

namespace sd::backup {

namespace {

constexpr std::size_t max_url_bytes = 1024;
constexpr std::size_t max_prefix_bytes = 512;  // a key has at most 1024, including the name of a save
constexpr std::uint64_t max_timeout_s = 600;

void require_of_url(bool condition, std::string_view problem) {
  if (!condition) throw CommandError(exit_code::usage, fmt::format("invalid S3 URL: {}", problem));
}

// Not empty, and only letters, digits and `others`.
bool is_word(std::string_view text, std::string_view others) {
  return !text.empty() && std::ranges::all_of(text, [&](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || others.contains(c);
  });
}

// Removes the text up to and including the separator, and returns the part before it.
std::string_view take_until(std::string_view& text, char separator) {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(part.size() + 1, text.size()));
  return part;
}

void read_url_host(std::string_view text, S3Url& url) {
  const std::size_t colon = text.ends_with(']') ? text.npos : text.rfind(':');
  const std::string_view name = text.substr(0, colon);
  const bool ipv6 = name.starts_with('[') && name.ends_with(']');
  require_of_url(ipv6 ? is_word(name.substr(1, name.size() - 2), ":.") : is_word(name, ".-_"),
                 "the host is missing or invalid");
  require_of_url(!url.virtual_host || (!ipv6 && name.find_first_not_of("0123456789.") != name.npos),
                 "addressing=virtual needs a host name, not an address");
  url.host = http::to_lower(name);
  if (colon == text.npos) return;
  const std::uint64_t port = http::parse_number(text.substr(colon + 1)).value_or(0);
  require_of_url(port >= 1 && port <= UINT16_MAX, "the port must be between 1 and 65535");
  if (port != (url.tls ? 443 : 80)) url.host += fmt::format(":{}", port);
}

std::string url_prefix(std::string_view encoded) {
  const std::string path = http::percent_decode(encoded);
  require_of_url(path.size() <= max_prefix_bytes, "the prefix is longer than 512 bytes");
  require_of_url(
      http::is_utf8(path) && std::ranges::none_of(path, [](unsigned char c) { return std::iscntrl(c) != 0; }),
      "the prefix must be UTF-8 without control characters");
  std::string prefix;
  for (const std::string_view part : http::split(path, '/')) {
    require_of_url(part != "." && part != "..", "the prefix must not contain '.' or '..' as a folder");
    if (!part.empty()) prefix.append(part).append("/");
  }
  return prefix;
}

void read_url_options(std::string_view query, S3Url& url) {
  std::set<std::string> seen;
  for (const auto& [name, value] : http::Query::parse(query).parts) {
    require_of_url(seen.insert(name).second, "an option is given twice");
    if (name == "region") {
      require_of_url(is_region_name(value), "the region must be a name such as eu-west-1");
      url.region = value;
    } else if (name == "addressing") {
      require_of_url(value == "path" || value == "virtual", "addressing must be path or virtual");
      url.virtual_host = value == "virtual";
    } else {
      require_of_url(name == "timeout", "the options are region, addressing and timeout; credentials go in a file");
      const std::uint64_t value_s = http::parse_number(value).value_or(0);
      require_of_url(value_s >= 2 && value_s <= max_timeout_s, "timeout must be a number of seconds from 2 to 600");
      url.timeout_s = static_cast<std::int64_t>(value_s);
    }
  }
}

}  // namespace

std::string S3Url::text() const {
  return fmt::format("s3+{}://{}/{}/{}", tls ? "https" : "http", host, bucket, http::percent_encode(prefix, true));
}

bool is_url(std::string_view text) {
  text = http::trim(text);
  return text.contains("://") && is_word(text.substr(0, text.find("://")), "+-:");
}

bool is_region_name(std::string_view text) { return text.size() <= 64 && is_word(text, "-_."); }

S3Url parse_s3_url(std::string_view text) {
  require_of_url(text.size() <= max_url_bytes, "it is longer than 1024 bytes");
  // A secret key may contain slashes, so '@' is refused everywhere.
  require_of_url(!text.contains('@'),
                 "it must not contain credentials; put them in a file (write '@' in a prefix as %40)");
  require_of_url(!text.contains('#'), "write '#' in a prefix as %23");
  text = http::trim(text);
  const std::string scheme = http::to_lower(take_until(text, ':'));
  require_of_url((scheme == "s3+https" || scheme == "s3+http") && text.starts_with("//"),
                 "write s3+https://HOST[:PORT]/BUCKET[/PREFIX], or s3+http for an endpoint without TLS");
  S3Url url;
  url.tls = scheme == "s3+https";
  std::string_view path = take_until(text, '?').substr(2);
  read_url_options(text, url);
  read_url_host(take_until(path, '/'), url);
  url.bucket = take_until(path, '/');
  require_of_url(is_word(url.bucket, ".-_") && !url.bucket.starts_with('.') && url.bucket.size() <= 255,
                 "a valid bucket name must follow the host, as in s3+https://HOST/BUCKET");
  require_of_url(!url.host.starts_with(url.bucket + ".s3") || !url.host.ends_with(".amazonaws.com"),
                 "the host must not repeat the bucket; write s3+https://s3.REGION.amazonaws.com/BUCKET");
  url.prefix = url_prefix(path);
  return url;
}

}  // namespace sd::backup
