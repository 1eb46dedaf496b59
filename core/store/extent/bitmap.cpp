#include "core/store/extent/bitmap.hpp"

#include <bit>

#include "core/base/assert.hpp"

namespace sd::extent {

Bitmap::Bitmap(std::uint64_t blocks) { grow(blocks); }

void Bitmap::grow(std::uint64_t blocks) {
  frames_ = blocks / blocks_per_frame;
  groups_.resize((blocks + blocks_per_group - 1) / blocks_per_group);
}

Bitmap Bitmap::copy() const {
  Bitmap other;
  other.frames_ = frames_;
  other.used_ = used_;
  other.used_frames_ = used_frames_;
  other.used_groups_ = used_groups_;
  other.groups_.reserve(groups_.size());
  for (const Group& each : groups_)
    other.groups_.push_back(
        {each.bits ? std::make_unique<GroupBits>(*each.bits) : nullptr, each.used, each.used_frames});
  return other;
}

Range Bitmap::range_of(std::uint64_t group) const {
  const std::uint64_t first = group * blocks_per_group;
  return {first, std::min<std::uint64_t>(blocks_per_group, blocks() - first)};
}

GroupBits Bitmap::group(std::uint64_t index) const {
  if (groups_[index].bits) return *groups_[index].bits;
  GroupBits bits;
  bits.fill(used(index) > 0 ? full_frame : 0);
  return bits;
}

void Bitmap::set_frame(std::uint64_t index, std::uint16_t bits) {
  const std::uint16_t before = frame(index);
  if (bits == before) return;
  Group& changed = groups_[index / frames_per_group];
  if (!changed.bits) changed.bits = std::make_unique<GroupBits>(group(index / frames_per_group));
  (*changed.bits)[index % frames_per_group] = bits;
  const int more_blocks = std::popcount(bits) - std::popcount(before), more_frames = (bits != 0) - (before != 0);
  used_groups_ += changed.used == 0;
  changed.used += more_blocks;
  changed.used_frames += more_frames;
  used_ += more_blocks;
  used_frames_ += more_frames;
  used_groups_ -= changed.used == 0;
  if (changed.used == 0 || changed.used == blocks_per_group) changed.bits.reset();
}

void Bitmap::set(Range range, bool value) {
  SD_ASSERT(range.lies_below(blocks()), "a range lies on the drive");
  each_frame(range, [&](std::uint64_t index, std::uint16_t mask) {
    set_frame(index, static_cast<std::uint16_t>(value ? frame(index) | mask : frame(index) & ~mask));
  });
}

void Bitmap::set_group(std::uint64_t group, const GroupBits& bits) {
  each_frame(range_of(group),
             [&](std::uint64_t index, std::uint16_t) { set_frame(index, bits[index % frames_per_group]); });
}

bool Bitmap::is_clear(Range range) const {
  if (!range.lies_below(blocks())) return false;
  bool clear = true;
  each_frame(range, [&](std::uint64_t index, std::uint16_t mask) { clear = clear && (frame(index) & mask) == 0; });
  return clear;
}

Range Bitmap::first_clear(Range range) const {
  const auto skip = [&](std::uint64_t at, std::uint16_t flip) {
    for (; at < range.end(); at += blocks_per_frame - at % blocks_per_frame)
      if (const unsigned bits = (frame(at / blocks_per_frame) ^ flip) >> at % blocks_per_frame)
        return std::min(at + std::countr_zero(bits), range.end());
    return range.end();
  };
  const std::uint64_t first = skip(range.first, full_frame);
  return {first, skip(first, 0) - first};
}

Ranges Bitmap::find(Range range, bool value) const {
  Ranges found;
  each_frame(range, [&](std::uint64_t index, std::uint16_t mask) {
    for (unsigned bits = (value ? frame(index) : ~frame(index)) & mask; bits != 0; bits &= bits - 1)
      append(found, {index * blocks_per_frame + std::countr_zero(bits), 1});
  });
  return found;
}

}  // namespace sd::extent
