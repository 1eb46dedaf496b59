// The writes that turn one version of an object into another.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace sd::mirror {

struct Delta {
  struct Write {  // as in client::MirrorWrite
    std::uint8_t extents = 0;
    std::string data;
  };
  std::vector<Write> writes;
  std::uint64_t changed_bytes = 0;
};

// Compares blocks of 4 KB. `before` is as long as `after`; without it every block counts as changed. A write carries
// at most `max_bytes` of blocks, or one block.
Delta delta_of(std::optional<std::string_view> before, std::string_view after, std::size_t max_bytes);

}  // namespace sd::mirror
