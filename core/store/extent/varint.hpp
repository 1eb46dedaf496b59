// Unsigned LEB128 integers.
#pragma once
#include <cstdint>
#include <string>

#include "core/base/codec.hpp"
#include "core/base/ids.hpp"

namespace sd::store_detail {

inline void put_varint(std::string& out, std::uint64_t value) {
  for (; value >= 0x80; value >>= 7) out.push_back(static_cast<char>(value | 0x80));
  out.push_back(static_cast<char>(value));
}

// Fails the reader and returns 0 if the value exceeds `most`.
inline std::uint64_t get_varint(Reader& in, std::uint64_t most = UINT64_MAX) {
  std::uint64_t value = 0;
  for (unsigned shift = 0; shift < 64; shift += 7) {
    const std::uint64_t byte = in.u8();
    value |= (byte & 0x7f) << shift;
    if (value > most) break;
    if (byte < 0x80) return value;
  }
  in.fail();
  return 0;
}

inline void put_version(std::string& out, Version version) {
  put_varint(out, version.generation);
  put_varint(out, version.sequence);
}

inline Version get_version(Reader& in) { return {get_varint(in), get_varint(in)}; }

}  // namespace sd::store_detail
