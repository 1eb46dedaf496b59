#include "core/base/crc32c.hpp"

#include <isa-l.h>

#include <array>
#include <cstring>

#include "core/base/limits.hpp"

namespace sd {

#ifdef __x86_64__
// ISA-L is made for long input: it takes longer to finish than the processor's instruction takes for a whole header.
[[gnu::target("sse4.2")]] static std::uint32_t of_short(const unsigned char* at, std::size_t size, std::uint32_t crc) {
  for (std::uint64_t word = 0; size >= sizeof word; at += sizeof word, size -= sizeof word) {
    std::memcpy(&word, at, sizeof word);
    crc = static_cast<std::uint32_t>(__builtin_ia32_crc32di(crc, word));
  }
  for (; size > 0; --size) crc = __builtin_ia32_crc32qi(crc, *at++);
  return crc;
}
#endif

std::uint32_t crc32c(const void* bytes, std::size_t size, std::uint32_t seed) {
  // ISA-L neither inverts its seed nor its result, takes an int length and a non-const pointer that it does not write
  // through.
  auto* at = static_cast<unsigned char*>(const_cast<void*>(bytes));
  std::uint32_t crc = ~seed;
#ifdef __x86_64__
  if (size < 256 && __builtin_cpu_supports("sse4.2")) return ~of_short(at, size, crc);
#endif
  while (size > 0) {
    const std::size_t part = size < (1u << 30) ? size : (1u << 30);
    crc = crc32_iscsi(at, static_cast<int>(part), crc);
    at += part;
    size -= part;
  }
  return ~crc;
}

std::uint32_t crc32c(std::span<const std::byte> bytes, std::uint32_t seed) {
  return crc32c(bytes.data(), bytes.size(), seed);
}

std::uint32_t crc32c_of_zero_block() {
  static const std::uint32_t crc = [] {
    const std::array<std::byte, limits::block_size> zeros{};
    return crc32c(zeros);
  }();
  return crc;
}

}  // namespace sd
