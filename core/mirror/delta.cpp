#include "core/mirror/delta.hpp"

#include <utility>

#include "core/api/mirror_wire.hpp"
#include "core/base/runs.hpp"

namespace sd::mirror {

Delta delta_of(std::optional<std::string_view> before, std::string_view after, std::size_t max_bytes) {
  // The target writes the extents of one request in sequence.
  constexpr std::size_t max_extents = 32;
  Delta delta;
  std::vector<client::MirrorExtent> extents;
  std::string data;
  const auto end_write = [&] {
    if (extents.empty()) return;
    for (const client::MirrorExtent& extent : extents) data += client::pack(extent);
    delta.writes.push_back({static_cast<std::uint8_t>(extents.size()), std::exchange(data, {})});
    extents.clear();
  };
  for (std::uint32_t at = 0; at < after.size(); at += limits::block_size) {
    const std::string_view block = after.substr(at, limits::block_size);
    if (before && before->substr(at, limits::block_size) == block) continue;
    const bool zeros = is_zero(block);
    if (extents.size() == max_extents || (!zeros && data.size() + block.size() > max_bytes)) end_write();
    if (extents.empty() || extents.back().zeros != zeros || extents.back().offset + extents.back().length != at)
      extents.push_back({at, 0, zeros});
    extents.back().length += static_cast<std::uint32_t>(block.size());
    if (!zeros) data += block;
    delta.changed_bytes += block.size();
  }
  end_write();
  return delta;
}

}  // namespace sd::mirror
