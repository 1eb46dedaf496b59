// The parser for all JSON that comes from outside the process.
#pragma once
#include <cstddef>
#include <expected>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>

namespace sd::http {

enum class DuplicateKeys : bool { last_wins, refuse };

struct JsonLimits {
  std::size_t bytes = 0;
  std::size_t depth = 0;   // of nested arrays and objects
  std::size_t values = 0;  // scalars, arrays and objects, all together
};

// Checks the limits without recursion, and only then builds the tree. The error is a sentence for the sender.
std::expected<nlohmann::json, std::string> parse_json(std::string_view text, const JsonLimits& limits,
                                                      DuplicateKeys duplicates = DuplicateKeys::last_wins);
// With the depth and number of values that limits.hpp allows a request.
std::expected<nlohmann::json, std::string> parse_json(std::string_view text, std::size_t max_bytes,
                                                      DuplicateKeys duplicates = DuplicateKeys::last_wins);

}  // namespace sd::http
