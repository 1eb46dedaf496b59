// CRC-32C of bytes that are held in strings.
#pragma once
#include <cstdint>
#include <string_view>

#include "core/base/crc32c.hpp"

namespace sd::legacy {

inline std::uint32_t checksum(std::string_view bytes) { return crc32c(bytes.data(), bytes.size()); }

}  // namespace sd::legacy
