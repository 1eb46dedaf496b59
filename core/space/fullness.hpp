// How full a disk is, in the steps at which something is said or done.
#pragma once
#include <algorithm>
#include <cstdint>

namespace sd {

enum class Fullness : std::uint8_t {
  roomy,
  filling,      // 85 %: time to order more
  nearly_full,  // the rest is the guests': recovery brings no further objects
  full,         // the rest is the reserve: writes that need space are refused
};

// All in bytes.
constexpr std::uint64_t kept_for_guests(std::uint64_t total, std::uint64_t reserve) {
  return std::max(total / 20, 2 * reserve);
}

// `total` 0: its size is not known.
constexpr Fullness fullness(std::uint64_t free, std::uint64_t total, std::uint64_t reserve) {
  if (total == 0) return Fullness::roomy;
  if (free < reserve) return Fullness::full;
  if (free < kept_for_guests(total, reserve)) return Fullness::nearly_full;
  return free < total / 100 * 15 ? Fullness::filling : Fullness::roomy;
}

}  // namespace sd
