#include "core/mirror/delta.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "core/api/mirror_wire.hpp"
#include "core/base/runs.hpp"

namespace sd::mirror {

void SparseObject::add(std::uint32_t offset, std::string bytes) {
  bytes.resize((bytes.size() + limits::block_size - 1) / limits::block_size * limits::block_size);
  runs_[offset] = std::move(bytes);
}

std::string_view SparseObject::block(std::uint32_t offset) const {
  static constexpr char zeros[limits::block_size] = {};
  if (const auto after = runs_.upper_bound(offset); after != runs_.begin())
    if (const auto& [begin, bytes] = *std::prev(after); offset - begin < bytes.size())
      return std::string_view(bytes).substr(offset - begin, limits::block_size);
  return {zeros, sizeof zeros};
}

std::string SparseObject::digest(const Blocks& blocks, std::uint64_t length) const {
  std::string bytes;
  bytes.reserve(std::min<std::uint64_t>(length, blocks.count() * limits::block_size));
  for (std::uint32_t at = 0; at < length; at += limits::block_size)
    if (blocks[at / limits::block_size]) bytes += block(at).substr(0, length - at);
  return client::mirror_digest(bytes);
}

Delta delta_of(const SparseObject* before, const SparseObject& after, const Blocks& blocks, std::uint64_t length,
               std::size_t max_bytes) {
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
  for (std::uint32_t at = 0; at < length; at += limits::block_size) {
    if (!blocks[at / limits::block_size]) continue;
    const std::string_view block = after.block(at).substr(0, length - at);
    if (before && before->block(at).starts_with(block)) continue;
    delta.written.set(at / limits::block_size);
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
