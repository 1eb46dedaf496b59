// Sizes as people write and read them: binary suffixes, as disks of virtual machines are measured.
#pragma once
#include <cstdint>
#include <expected>
#include <string>
#include <string_view>

#include "core/base/size_format.hpp"

namespace sd::client {

enum class NoSize : std::uint8_t { malformed, too_large /* for 64 bits */ };
// A decimal number, with up to three decimals, and an optional suffix K, M, G, T or P (powers of 1024), itself
// optionally followed by "i", "B" or "iB"; in any case, with spaces or not: 20G, 1.5 TiB. Rounded down to bytes.
std::expected<std::uint64_t, NoSize> parse_size(std::string_view text);

using sd::format_size;

}  // namespace sd::client
