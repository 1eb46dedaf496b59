#include "core/base/size_format.hpp"

#include <iterator>

namespace sd {

std::string format_size(std::uint64_t bytes) {
  if (bytes < 1024) return std::to_string(bytes) + " B";
  static constexpr const char* units[] = {"KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
  std::size_t unit = 0;
  unsigned shift = 10;
  while (unit + 1 < std::size(units) && bytes >> shift >= 1024) {
    ++unit;
    shift += 10;
  }
  const std::uint64_t whole = bytes >> shift;
  const std::uint64_t tenth = (bytes >> (shift - 10) & 1023) * 10 / 1024;
  return std::to_string(whole) + "." + std::to_string(tenth) + " " + units[unit];
}

}  // namespace sd
