// Wildcards and variables in the resources and condition values of a policy.
// https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_variables.html
#pragma once
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace sd::s3 {

// `*` matches any text and `?` one character, except at the positions that are set in `literal`.
bool matches(std::string_view pattern, std::string_view text, const std::vector<bool>& literal = {});

// The value of a condition key, such as "aws:SourceIp" or "s3:prefix"; nothing if the request has none.
using KeyLookup = std::function<std::optional<std::string>(std::string_view)>;

// A longer value counts as missing, which bounds the cost of a match. No object key is longer.
inline constexpr std::size_t max_variable_value = 1024;

struct Pattern {
  std::string text;
  std::vector<bool> substituted;  // by position in `text`; such characters are never wildcards
  bool matches(std::string_view value) const { return s3::matches(text, value, substituted); }
};

// Replaces ${KEY}, ${KEY, 'DEFAULT'}, ${*}, ${?} and ${$}, in one pass. Returns nothing if a variable is malformed, or
// has neither a value nor a default.
std::optional<Pattern> expand_variables(std::string_view text, const KeyLookup& lookup);

}  // namespace sd::s3
