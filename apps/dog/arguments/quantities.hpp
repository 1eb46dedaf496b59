// Numbers, sizes and durations in dog's arguments, spelled as in configuration files. The functions named *_argument
// throw a usage error.
#pragma once
#include <cstdint>
#include <expected>
#include <optional>
#include <string>

#include "apps/options/value_rule.hpp"

namespace sd::dog {

inline constexpr std::uint32_t default_burst_s = 10;

// A whole number, not negative; 030 is 30. With a unit, also a duration such as 5m. The error is a message.
std::expected<std::uint64_t, std::string> read_number(const std::string& text, options::Unit unit = {});
// Copies or strips, or cluster::auto_min_copies for "auto"; nothing if it is neither.
std::optional<std::uint8_t> read_min_copies(const std::string& text);
// In seconds. A number other than 0 needs a unit, unless `bare_seconds`.
std::uint32_t duration_argument(const std::string& text, bool bare_seconds = false);
// In bytes. `what` it is: size, offset, length.
std::uint64_t size_argument(const std::string& text, const char* what);
// A size, or 0 for "none".
std::uint64_t quota_argument(const std::string& text);
// Bytes or requests per second, above zero; 0 for "none".
std::uint64_t limit_argument(const std::string& option, const std::string& text, bool is_size = true);

}  // namespace sd::dog
