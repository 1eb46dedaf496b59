// The spellings that an option's value may have, whether it comes from the command line, the environment or a file.
#pragma once
#include <cstdint>
#include <expected>
#include <string>
#include <string_view>
#include <vector>

namespace sd::options {

enum class Kind : std::uint8_t {
  text,  // a path or a command: taken as it is
  flag,
  integer,
  real,
  choice,  // one of ValueRule::words
  names,   // separated by commas or blanks
};

// The unit of a number that has no suffix.
enum class Unit : std::uint8_t { none, mebibytes, microseconds, milliseconds, seconds, days };

// Where an empty value is accepted, from lenient to strict. It usually comes from an unset variable in a template.
enum class Empty : std::uint8_t {
  anywhere,        // it selects the default
  if_quoted,       // the same, but a file must say ""
  in_environment,  // only an environment variable may be empty, and then counts as unset
  nowhere,         // the default would be dangerous: no encryption, another cluster
};

struct ValueRule {
  Kind kind = Kind::text;
  Unit unit = Unit::none;
  Empty empty = Empty::in_environment;
  std::vector<std::string> words = {};  // matched in any case; a number may have some too, such as "auto"
  std::string advice = {};              // follows the error for a value that is not a number
  bool leading_zeros = false;           // 030 is 30; otherwise it is refused
};

// `value` in the spelling that CLI11 converts: "2G" becomes "2048", "Yes" "true", "a, b" "a,b". Ranges and choices are
// left for CLI11 to check. Blank input gives an empty result. The error is a message for the user.
std::expected<std::string, std::string> normalize(const ValueRule& rule, std::string_view value);

std::string lower_case(std::string_view text);  // of ASCII letters

}  // namespace sd::options
