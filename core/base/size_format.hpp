// Sizes as messages and tables show them.
#pragma once
#include <cstdint>
#include <string>

namespace sd {

// "512 B", "4.0 KiB", "19.9 GiB": one decimal, rounded down, so that nothing looks larger than it is.
std::string format_size(std::uint64_t bytes);

}  // namespace sd
