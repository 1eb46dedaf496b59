#include "core/store/extent/allocator.hpp"

#include <bit>

namespace sd::extent {

namespace {

constexpr std::uint64_t max_search_steps = 4096;  // for adjacent frames; then any frames will do

std::uint64_t next_group(std::uint64_t frame) { return (frame / frames_per_group + 1) * frames_per_group; }

}  // namespace

void Allocator::take(Range range) {
  used_.set(range, true);
  if (range.first % blocks_per_frame != 0 || range.count % blocks_per_frame != 0)
    gap_cursor_ = std::min(gap_cursor_, range.first / blocks_per_frame);
}

void Allocator::give_back(Range range) {
  used_.set(range, false);
  for (std::uint64_t* cursor : {&empty_cursor_, &gap_cursor_, &run_cursor_})
    *cursor = std::min(*cursor, range.first / blocks_per_frame);
}

// This and first_gap return a block address. One must exist.
std::uint64_t Allocator::first_empty_frame() {
  std::uint64_t& at = empty_cursor_;
  while (used_.frame(at) != 0) at = used_.empty_frames(at / frames_per_group) == 0 ? next_group(at) : at + 1;
  return at * blocks_per_frame;
}

std::uint64_t Allocator::first_gap() {
  std::uint64_t& at = gap_cursor_;
  while (used_.frame(at) == 0 || used_.frame(at) == full_frame)
    at = used_.gaps(at / frames_per_group) == 0 ? next_group(at) : at + 1;
  return at * blocks_per_frame + std::countr_one(used_.frame(at));
}

std::uint64_t Allocator::find_empty_frames(std::uint64_t count) {
  std::uint64_t& at = run_cursor_;
  std::uint64_t found = 0;
  for (std::uint64_t steps = 0; at < used_.frames() && (found > 0 || steps < max_search_steps);) {
    if (found == 0 && used_.empty_frames(at / frames_per_group) < count) {
      at = next_group(at);
      continue;
    }
    ++steps;
    found = used_.frame(at++) == 0 ? found + 1 : 0;
    if (found == count) return (at - count) * blocks_per_frame;
  }
  return no_address;
}

Ranges Allocator::take_frames(std::uint64_t goal, std::uint32_t offset, std::uint32_t count) {
  Ranges taken;
  if (goal % blocks_per_frame != offset || !used_.is_clear({goal, count})) {
    const std::uint64_t frames = (offset + count + blocks_per_frame - 1) / blocks_per_frame;
    if (used_.empty_frames() < frames) return taken;
    goal = find_empty_frames(frames);
    if (goal != no_address) goal += offset;
  }
  if (goal != no_address) {
    take({goal, count});
    append(taken, {goal, count});
    return taken;
  }
  for (; count > 0; offset = 0) {
    const std::uint32_t some = std::min(count, blocks_per_frame - offset);
    const Range range{first_empty_frame() + offset, some};
    take(range);
    append(taken, range);
    count -= some;
  }
  return taken;
}

std::uint64_t Allocator::take_block(std::uint64_t goal, std::uint32_t offset, bool first_of_chunk) {
  if (free_blocks() == 0) return no_address;
  const bool new_frame = (first_of_chunk && has_spare_frames()) || used_.gaps() == 0;
  if (!used_.is_clear({goal, 1}) || (used_.frame(goal / blocks_per_frame) == 0) != new_frame)
    goal = new_frame ? first_empty_frame() + offset : first_gap();
  used_.set({goal, 1}, true);
  if (new_frame) gap_cursor_ = std::min(gap_cursor_, goal / blocks_per_frame);
  return goal;
}

Ranges Allocator::take_packed(std::uint32_t count, Packed kind) {
  std::uint64_t& end = packed_ends_[kind];
  Ranges taken;
  if (free_blocks() < count) return taken;
  const std::uint64_t offset = end % blocks_per_frame;
  const bool fits = offset > 0 && offset + count <= blocks_per_frame && used_.is_clear({end, count});
  for (std::uint32_t i = 0; i < count; ++i) {
    const bool starts_frame = i == 0 && !fits;
    const std::uint64_t address = take_block(starts_frame ? no_address : end, 0, starts_frame);
    append(taken, {address, 1});
    end = address + 1;
  }
  return taken;
}

}  // namespace sd::extent
