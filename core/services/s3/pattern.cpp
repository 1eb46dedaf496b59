#include "core/services/s3/pattern.hpp"

#include "core/services/http/text.hpp"

namespace sd::s3 {

namespace {

// Consumes " 'DEFAULT' }". Two quotes in a row stand for one.
std::optional<std::string> take_default(std::string_view& text) {
  const auto take = [&](char wanted) {
    while (text.starts_with(' ')) text.remove_prefix(1);
    if (!text.starts_with(wanted)) return false;
    text.remove_prefix(1);
    return true;
  };
  if (!take('\'')) return std::nullopt;
  std::string value;
  while (!text.empty() && (!text.starts_with('\'') || text.starts_with("''"))) {
    value += text.front();
    text.remove_prefix(text.front() == '\'' ? 2 : 1);
  }
  return take('\'') && take('}') ? std::optional(value) : std::nullopt;
}

// Consumes the rest of a variable after "${", and returns its value.
std::optional<std::string> take_variable(std::string_view& text, const KeyLookup& lookup) {
  const auto end = text.find_first_of(",}");
  if (end == std::string_view::npos) return std::nullopt;
  const std::string_view key = http::trim(text.substr(0, end));
  const bool has_default = text[end] == ',';
  text.remove_prefix(end + 1);
  const auto fallback = has_default ? take_default(text) : std::nullopt;
  if (has_default && !fallback) return std::nullopt;
  if (key == "*" || key == "?" || key == "$") return std::string(key);
  const auto value = lookup(key);
  return value && value->size() <= max_variable_value ? value : fallback;
}

}  // namespace

bool matches(std::string_view pattern, std::string_view text, const std::vector<bool>& literal) {
  std::size_t p = 0, t = 0, star = std::string_view::npos, after = 0;
  const auto at_wildcard = [&](char wildcard) {
    return p < pattern.size() && pattern[p] == wildcard && (p >= literal.size() || !literal[p]);
  };
  while (t < text.size()) {
    if (at_wildcard('*')) {
      star = p++;
      after = t;
    } else if (at_wildcard('?')) {
      ++p;
      ++t;
      while (t < text.size() && (text[t] & 0xc0) == 0x80) ++t;  // the rest of a UTF-8 character
    } else if (p < pattern.size() && pattern[p] == text[t]) {
      ++p;
      ++t;
    } else if (star != std::string_view::npos) {
      p = star + 1;
      t = ++after;
    } else {
      return false;
    }
  }
  while (at_wildcard('*')) ++p;
  return p == pattern.size();
}

std::optional<Pattern> expand_variables(std::string_view text, const KeyLookup& lookup) {
  Pattern pattern;
  for (;;) {
    const auto start = text.find("${");
    pattern.text += text.substr(0, start);
    if (start == std::string_view::npos) return pattern;
    text.remove_prefix(start + 2);
    const auto value = take_variable(text, lookup);
    if (!value) return std::nullopt;
    pattern.substituted.resize(pattern.text.size(), false);
    pattern.text += *value;
    pattern.substituted.resize(pattern.text.size(), true);
  }
}

}  // namespace sd::s3
