// Sizes as people write and read them: binary suffixes, as disks of virtual machines are measured.
#pragma once
#include <cstdint>
#include <expected>
#include <string>
#include <string_view>

namespace sd::client {

enum class NoSize : std::uint8_t { malformed, too_large /* for 64 bits */ };
// A decimal number, with up to three decimals, and an optional suffix K, M, G, T or P (powers of 1024), itself
// optionally followed by "i", "B" or "iB"; in any case, with spaces or not: 20G, 1.5 TiB. Rounded down to bytes.
std::expected<std::uint64_t, NoSize> parse_size(std::string_view text);

// "512 B", "4.0 KiB", "19.9 GiB": one decimal, rounded down, so that nothing looks larger than it is.
std::string format_size(std::uint64_t bytes);

}  // namespace sd::client
