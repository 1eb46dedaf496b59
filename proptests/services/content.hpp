// The data that clients write. Each aligned 8-byte word names its write and its position, so no two writes share one.
#pragma once
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

namespace sd::servicesim {

// ID 0 stands for zeros.
inline std::string content(std::uint32_t id, std::uint64_t offset, std::size_t size) {
  std::string bytes(size + 16, '\0');
  std::uint64_t word = offset / 8 << 32 | id;
  for (char *at = bytes.data(), *end = at + size + 8; id != 0 && at < end; at += 8, word += 1ull << 32)
    std::memcpy(at, &word, 8);
  bytes.erase(0, offset % 8).resize(size);
  return bytes;
}

// The ID in the first whole word of `bytes`, which begin at `offset`; 0 if there is none.
inline std::uint32_t content_id(std::string_view bytes, std::uint64_t offset) {
  const std::size_t skipped = (8 - offset % 8) % 8;
  std::uint64_t word = 0;
  if (bytes.size() >= skipped + 8) std::memcpy(&word, bytes.data() + skipped, 8);
  return static_cast<std::uint32_t>(word);
}

}  // namespace sd::servicesim
