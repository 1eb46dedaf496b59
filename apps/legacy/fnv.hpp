// FNV-1a with 64 bits, which the old release used for VDI numbers and for the ring.
#pragma once
#include <cstdint>
#include <string_view>

namespace sd::legacy {

inline constexpr std::uint64_t fnv_basis = 0xcbf29ce484222325, fnv_prime = 0x100000001b3;

constexpr std::uint64_t fnv(std::string_view bytes) {
  std::uint64_t hash = fnv_basis;
  for (const char c : bytes) hash = (hash ^ static_cast<unsigned char>(c)) * fnv_prime;
  return hash;
}

// Continues `hash` with the little-endian bytes of `value`.
constexpr std::uint64_t fnv(std::uint64_t value, std::uint64_t hash) {
  for (int i = 0; i < 8; ++i, value >>= 8) hash = (hash ^ (value & 0xff)) * fnv_prime;
  return hash;
}

}  // namespace sd::legacy
