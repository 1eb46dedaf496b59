// The parts of a buffer that hold anything but zeros: what is copied keeps its holes.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstring>
#include <span>
#include <string_view>
#include <vector>

namespace sd {

struct Run {
  std::size_t offset = 0, length = 0;
  friend bool operator==(const Run&, const Run&) = default;
};

inline bool is_zero(std::span<const std::byte> bytes) {
  return bytes.empty() ||
         (bytes[0] == std::byte{0} && std::memcmp(bytes.data(), bytes.data() + 1, bytes.size() - 1) == 0);
}
inline bool is_zero(std::string_view bytes) { return is_zero(std::as_bytes(std::span(bytes))); }

// In ascending order, without chunks of `chunk` bytes that are all zeros, and none longer than `longest`, a multiple of
// it.
inline std::vector<Run> runs_of_data(std::span<const std::byte> bytes, std::size_t chunk, std::size_t longest) {
  std::vector<Run> runs;
  for (std::size_t at = 0; at < bytes.size(); at += chunk) {
    const std::size_t length = std::min(chunk, bytes.size() - at);
    if (is_zero(bytes.subspan(at, length))) continue;
    if (!runs.empty() && runs.back().offset + runs.back().length == at && runs.back().length + length <= longest)
      runs.back().length += length;
    else
      runs.push_back({at, length});
  }
  return runs;
}

}  // namespace sd
