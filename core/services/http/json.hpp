// The parser for all JSON that comes from outside the process.
#pragma once
#include <cstddef>
#include <expected>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>

namespace sd::http {

enum class DuplicateKeys : bool { last_wins, refuse };

// Checks `max_bytes` and the limits of limits.hpp without recursion, and only then builds the tree. The error is a
// sentence for the sender.
std::expected<nlohmann::json, std::string> parse_json(std::string_view text, std::size_t max_bytes,
                                                      DuplicateKeys duplicates = DuplicateKeys::last_wins);

}  // namespace sd::http
