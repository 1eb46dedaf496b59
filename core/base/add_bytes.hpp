// Addition as erasure codes mean it: XOR.
#pragma once
#include <cstddef>
#include <cstring>

namespace sd {

// The two do not overlap.
inline void add_bytes(std::byte* to, const std::byte* from, std::size_t size) {
  using Word [[gnu::vector_size(16)]] = unsigned char;
  for (Word a, b; size >= sizeof a; size -= sizeof a, to += sizeof a, from += sizeof a) {
    std::memcpy(&a, to, sizeof a);
    std::memcpy(&b, from, sizeof b);
    a ^= b;
    std::memcpy(to, &a, sizeof a);
  }
  for (; size > 0; --size) *to++ ^= *from++;
}

}  // namespace sd
