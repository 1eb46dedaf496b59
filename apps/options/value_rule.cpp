#include "apps/options/value_rule.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <optional>

#include "apps/options/config_file.hpp"
#include "core/api/size_text.hpp"
#include "core/base/node_labels.hpp"

namespace sd::options {

namespace {

using Normalized = std::expected<std::string, std::string>;

constexpr std::string_view spaces = " \t\r\n", digits = "0123456789";
constexpr std::uint64_t second_us = 1'000'000;

// Removes the leading `characters` from `text`, and returns them.
std::string_view take_all(std::string_view& text, std::string_view characters) {
  const std::string_view taken = text.substr(0, text.find_first_not_of(characters));
  text.remove_prefix(taken.size());
  return taken;
}

bool consists_of(std::string_view text, std::string_view characters) {
  return !text.empty() && text.find_first_not_of(characters) == text.npos;
}

bool is_one_of(std::string_view word, std::initializer_list<std::string_view> words) {
  return std::ranges::find(words, word) != words.end();
}

std::optional<std::uint64_t> unit_us(std::string_view name) {
  if (is_one_of(name, {"us", "usec", "microsecond", "microseconds"})) return 1;
  if (is_one_of(name, {"ms", "msec", "millisecond", "milliseconds"})) return 1000;
  if (is_one_of(name, {"s", "sec", "secs", "second", "seconds"})) return second_us;
  if (is_one_of(name, {"m", "min", "mins", "minute", "minutes"})) return 60 * second_us;
  if (is_one_of(name, {"h", "hr", "hrs", "hour", "hours"})) return 3600 * second_us;
  if (is_one_of(name, {"d", "day", "days"})) return 86400 * second_us;
  if (is_one_of(name, {"w", "wk", "wks", "week", "weeks"})) return 7 * (86400 * second_us);
  return std::nullopt;
}

// "30s", "1.5 min", "1h30m", "hourly", in lower case.
std::optional<std::uint64_t> duration_us(std::string_view text) {
  constexpr std::uint64_t longest_us = 100'000 * (86400 * second_us);  // above every range, and far from overflow
  if (is_one_of(text, {"secondly", "minutely", "hourly", "daily", "weekly"})) return unit_us(text.substr(0, 1));
  std::uint64_t sum = 0;
  while (!text.empty()) {
    const std::string whole(take_all(text, digits));
    const std::string fraction(take_all(text, ".") == "." ? take_all(text, digits) : "");
    take_all(text, spaces);
    const auto unit = unit_us(take_all(text, "abcdefghijklmnopqrstuvwxyz"));
    take_all(text, spaces);
    if (!unit || whole.empty() || whole.size() > 12 || fraction.size() > 6) return std::nullopt;
    const std::uint64_t part = std::stoull((fraction + "000000").substr(0, 6)) * *unit;
    if (std::stoull(whole) > (longest_us - sum) / *unit || part % 1'000'000 != 0) return std::nullopt;
    sum += std::stoull(whole) * *unit + part / 1'000'000;
    if (sum > longest_us) return std::nullopt;
  }
  return sum;
}

Normalized normalize_duration(const ValueRule& rule, std::string_view value) {
  const auto us = duration_us(lower_case(value));
  const char* name = rule.unit == Unit::seconds        ? "seconds"
                     : rule.unit == Unit::days         ? "days"
                     : rule.unit == Unit::milliseconds ? "milliseconds"
                                                       : "microseconds";
  const std::uint64_t unit = *unit_us(name);
  if (!us)
    return std::unexpected(
        fmt::format("'{}' is not a duration; write a number of {}, or add a unit: 500ms, 30s, 5m", value, name));
  if (*us % unit == 0) return std::to_string(*us / unit);
  if (rule.kind == Kind::real) return fmt::format("{}", static_cast<double>(*us) / static_cast<double>(unit));
  return std::unexpected(fmt::format("'{}' is not a whole number of {}", value, name));
}

Normalized normalize_size(std::string_view value) {
  constexpr std::uint64_t mebibyte = 1u << 20;
  const auto bytes = client::parse_size(value);
  // parse_size takes a number without a suffix for bytes.
  if (!bytes || value.find_first_of("bBkKmMgGtTpP") == value.npos)
    return std::unexpected(fmt::format("'{}' is not a size; write a number of MiB, or add a unit: 512M, 2G", value));
  return std::to_string(*bytes / mebibyte + (*bytes % mebibyte != 0));
}

// CLI11 reads 010 as eight. For a node's zone or port, neither that nor ten is a safe guess.
Normalized normalize_decimal(const ValueRule& rule, std::string_view value) {
  std::string_view number = value;
  take_all(number, "+");
  if (take_all(number, "0").empty() || number.size() == 1 || number.find_first_of("89") != number.npos)
    return std::string(number);
  if (number.empty()) return "0";
  if (rule.leading_zeros) return std::string(number);
  return std::unexpected(fmt::format("'{}' could be octal or decimal; write it without leading zeros", value));
}

Normalized normalize_number(const ValueRule& rule, std::string_view value) {
  const std::string text(value);
  char* end = nullptr;
  if (rule.kind == Kind::real) {
    std::strtod(text.c_str(), &end);
  } else {
    if (consists_of(value.substr(value.starts_with('+')), digits)) return normalize_decimal(rule, value);
    if (!value.starts_with("0b")) std::strtoll(text.c_str(), &end, 0);  // only glibc 2.38 and later read binary
  }
  if (end == text.data() + text.size()) return text;
  if (const auto number = toml_integer(value)) return std::to_string(*number);
  if (rule.unit == Unit::mebibytes) return normalize_size(value);
  if (rule.unit != Unit::none) return normalize_duration(rule, value);
  std::string others;
  for (const std::string& word : rule.words) others += " or " + word;
  if (!rule.advice.empty()) others += "; " + rule.advice;
  return std::unexpected(fmt::format("'{}' is not a whole number{}", value, others));
}

Normalized normalize_flag(std::string_view value) {
  const std::string word = lower_case(value);
  if (is_one_of(word, {"true", "yes", "on", "enable", "enabled", "t", "y", "+"})) return "true";
  if (is_one_of(word, {"false", "no", "off", "disable", "disabled", "f", "n", "-", "-1"})) return "false";
  if (consists_of(word, digits)) return consists_of(word, "0") ? "false" : "true";
  return std::unexpected(fmt::format("'{}' is neither true nor false", value));
}

std::string joined_names(std::string_view value) {
  constexpr std::string_view separators = ", \t\r\n";
  std::string names;
  for (take_all(value, separators); !value.empty(); take_all(value, separators)) {
    const std::string_view name = value.substr(0, value.find_first_of(separators));
    names.append(names.empty() ? "" : ",").append(name);
    value.remove_prefix(name.size());
  }
  return names;
}

}  // namespace

std::string lower_case(std::string_view text) { return lower_case_label(text); }

std::expected<std::string, std::string> normalize(const ValueRule& rule, std::string_view value) {
  if (value.empty() || consists_of(value, spaces)) return "";
  if (rule.kind == Kind::text) return std::string(value);
  take_all(value, spaces);
  value = value.substr(0, value.find_last_not_of(spaces) + 1);
  const std::string lower = lower_case(value);
  for (const std::string& word : rule.words)
    if (word == lower || (word == "warning" && lower == "warn")) return word;
  switch (rule.kind) {
    case Kind::flag: return normalize_flag(value);
    case Kind::integer:
    case Kind::real: return normalize_number(rule, value);
    case Kind::names: return joined_names(value);
    default: return std::string(value);
  }
}

}  // namespace sd::options
