// The bounds of fields that name none of their own, and the type of a field that is not text.
#pragma once
#include <cstddef>
#include <string>

namespace sd::wire {

inline constexpr std::size_t max_string = 4096;
inline constexpr std::size_t max_elements = 1u << 16;

// Limited only by the size of its message.
struct Bytes {
  std::string value;
  friend bool operator==(const Bytes&, const Bytes&) = default;
};

}  // namespace sd::wire
