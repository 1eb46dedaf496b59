#include "apps/dog/arguments/quantities.hpp"

#include <fmt/format.h>

#include <cerrno>
#include <cstdlib>

#include "core/api/size_text.hpp"
#include "core/cluster/clock.hpp"
#include "core/cluster/min_copies.hpp"
#include "runtime/backup/error.hpp"

namespace sd::dog {

using namespace backup;

std::expected<std::uint64_t, std::string> read_number(const std::string& text, options::Unit unit) {
  const auto number = options::normalize({.kind = options::Kind::integer, .unit = unit, .leading_zeros = true}, text);
  const std::size_t m = text.find('M');
  const bool may_be_months = m != text.npos && text[m + 1] != 'i' && text[m + 1] != 'I';
  if (!number || number->empty() || number->starts_with('-') || may_be_months)
    return std::unexpected(fmt::format("'{}' is not a number{}", text,
                                       unit == options::Unit::none   ? ": give a whole number, 0 or more"
                                       : unit == options::Unit::days ? " of whole days, such as 90 or 2w"
                                                                     : " of whole seconds, such as 90, 5m or 1h30m"));
  errno = 0;
  const std::uint64_t value = std::strtoull(number->c_str(), nullptr, 0);
  if (errno != 0) return std::unexpected(fmt::format("'{}' is too large", text));
  return value;
}

std::uint32_t duration_argument(const std::string& text, bool bare_seconds) {
  auto span_s = read_number(text, options::Unit::seconds);
  if (!span_s && bare_seconds && text.find_last_of("0123456789") + 1 == text.size())  // 1m30
    span_s = read_number(text + "s", options::Unit::seconds);
  if (span_s && *span_s <= cluster::max_duration_s && (bare_seconds || *span_s == 0 || !read_number(text)))
    return static_cast<std::uint32_t>(*span_s);
  throw CommandError(
      exit_code::usage,
      fmt::format(
          "'{}' is not a duration of whole seconds up to {}d: use the units s, m, h, d or w, such as 7d or 1h30m", text,
          cluster::max_duration_s / cluster::day_s));
}

std::uint64_t size_argument(const std::string& text, const char* what) {
  const auto size = client::parse_size(text);
  if (size) return *size;
  if (size.error() == client::NoSize::too_large)
    throw CommandError(exit_code::usage, fmt::format("'{}' is too large: the {} must be below 16384P", text, what));
  throw CommandError(
      exit_code::usage,
      fmt::format(
          "'{}' is not a valid {}: give a number of bytes, optionally with K, M, G, T or P, such as 20G or 1.5T", text,
          what));
}

std::uint64_t quota_argument(const std::string& text) {
  return options::lower_case(text) == "none" ? 0 : size_argument(text, "quota");
}

std::uint64_t limit_argument(const std::string& option, const std::string& text, bool is_size) {
  if (options::lower_case(text) == "none") return 0;
  if (is_size && (text.ends_with("b/s") || text.ends_with("bps") || text.contains("bit")))
    throw CommandError(exit_code::usage,
                       fmt::format("'{}' may mean bits: give bytes per second, such as `{} 100M`", text, option));
  const std::string amount = text.substr(0, text.size() - (text.ends_with("/s") ? 2 : 0));
  const std::uint64_t value = is_size ? client::parse_size(amount).value_or(0) : read_number(amount).value_or(0);
  if (value == 0)
    throw CommandError(
        exit_code::usage,
        fmt::format("'{1}' is not a limit: use {3} above zero, such as `{0} {2}`, or `{0} none` to "
                    "remove the limit",
                    option, text, is_size ? "100M" : "500", is_size ? "a size" : "a plain whole number"));
  return value;
}

std::optional<std::uint8_t> read_min_copies(const std::string& text) {
  if (text == "auto") return cluster::auto_min_copies;
  const auto number = read_number(text);
  if (!number || *number > limits::max_copies) return std::nullopt;
  return static_cast<std::uint8_t>(*number);
}

}  // namespace sd::dog
