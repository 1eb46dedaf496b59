// One bit for each block of a drive. Blocks form frames, and frames form groups. Only a group that is partly set has
// its bits in memory.
#pragma once
#include <array>
#include <cstdint>
#include <memory>
#include <vector>

#include "core/store/extent/range_set.hpp"

namespace sd::extent {

inline constexpr std::uint32_t blocks_per_frame = 16;
inline constexpr std::uint32_t frames_per_group = 1024;
inline constexpr std::uint32_t blocks_per_group = blocks_per_frame * frames_per_group;
inline constexpr std::uint16_t full_frame = 0xffff;

using GroupBits = std::array<std::uint16_t, frames_per_group>;

// Calls visit(frame, mask) for each frame that has blocks of `range`.
void each_frame(Range range, auto&& visit) {
  for (std::uint64_t at = range.first; at < range.end();) {
    const std::uint64_t offset = at % blocks_per_frame, count = std::min(blocks_per_frame - offset, range.end() - at);
    visit(at / blocks_per_frame, static_cast<std::uint16_t>(((1u << count) - 1) << offset));
    at += count;
  }
}

class Bitmap {
 public:
  // `blocks` is a multiple of blocks_per_frame. All bits start clear.
  explicit Bitmap(std::uint64_t blocks = 0);
  Bitmap copy() const;
  void grow(std::uint64_t blocks);  // to this size, with clear bits

  void set(Range range, bool value);
  void set_group(std::uint64_t group, const GroupBits& bits);  // ignores frames beyond the end

  std::uint16_t frame(std::uint64_t index) const {
    const Group& group = groups_[index / frames_per_group];
    if (group.bits) return (*group.bits)[index % frames_per_group];
    return group.used > 0 ? full_frame : 0;
  }
  GroupBits group(std::uint64_t index) const;
  bool is_clear(Range range) const;  // false if it reaches beyond the end
  // The parts of `range` whose bits have this value.
  Ranges find(Range range, bool value) const;
  // The first run of clear bits in `range`, cut off at its end. Empty if there is none.
  Range first_clear(Range range) const;

  std::uint64_t blocks() const { return frames_ * blocks_per_frame; }
  std::uint64_t frames() const { return frames_; }
  std::uint64_t groups() const { return groups_.size(); }
  Range range_of(std::uint64_t group) const;
  std::uint64_t used() const { return used_; }
  std::uint64_t used(std::uint64_t group) const { return groups_[group].used; }
  std::uint64_t used_groups() const { return used_groups_; }
  std::uint64_t empty_frames() const { return frames_ - used_frames_; }
  std::uint64_t empty_frames(std::uint64_t group) const {
    return range_of(group).count / blocks_per_frame - groups_[group].used_frames;
  }
  // Clear bits in frames that are not empty.
  std::uint64_t gaps() const { return used_frames_ * blocks_per_frame - used_; }
  std::uint64_t gaps(std::uint64_t group) const { return groups_[group].used_frames * blocks_per_frame - used(group); }

 private:
  struct Group {
    std::unique_ptr<GroupBits> bits;  // null: all clear or all set
    std::uint32_t used = 0;
    std::uint32_t used_frames = 0;
  };
  void set_frame(std::uint64_t index, std::uint16_t bits);

  std::uint64_t frames_ = 0;
  std::vector<Group> groups_;
  std::uint64_t used_ = 0, used_frames_ = 0, used_groups_ = 0;
};

}  // namespace sd::extent
