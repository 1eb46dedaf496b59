// Limits for JSON from files, checked on the text before a parser builds anything from it.
#pragma once
#include <cstddef>
#include <string_view>

namespace sd::dog {

struct JsonLimits {
  std::size_t depth = 0;   // of nested arrays and objects
  std::size_t values = 0;  // elements and members, all together
};

// Does not validate the text: the parser stops at the first syntax error, and up to there the counts are right.
inline bool within_limits(std::string_view text, const JsonLimits& limits) {
  std::size_t depth = 0, values = 0;
  bool in_string = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '"') in_string = !in_string;
    if (in_string) {
      if (c == '\\') ++i;
      continue;
    }
    const bool opens = c == '[' || c == '{';
    if (opens && ++depth > limits.depth) return false;
    if ((opens || c == ',') && ++values > limits.values) return false;
    if ((c == ']' || c == '}') && depth > 0) --depth;
  }
  return true;
}

}  // namespace sd::dog
