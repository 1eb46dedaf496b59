#include "core/store/extent/allocator.hpp"

#include <bit>

#include "core/base/limits.hpp"

namespace sd::extent {

namespace {

constexpr std::uint64_t max_search_steps = 4096;  // for adjacent frames; then any free run will do
// Groups that one write searches in vain, at 2 KB of the bitmap each. It then takes the best runs of the next ones.
constexpr unsigned max_missed_groups = 64;
constexpr std::uint64_t longest_request = limits::blocks_per_object;  // longer runs are no better

std::uint64_t next_group(std::uint64_t frame) { return (frame / frames_per_group + 1) * frames_per_group; }

}  // namespace

Allocator::Allocator(Bitmap used) : used_(std::move(used)), runs_(used_.groups()) {
  for (std::uint64_t group = 0; group < used_.groups(); ++group)
    runs_.set(group, used_.range_of(group).count - used_.used(group));
}

void Allocator::take(Range range) {
  used_.set(range, true);
  if (range.first % blocks_per_frame != 0 || range.count % blocks_per_frame != 0)
    gap_cursor_ = std::min(gap_cursor_, range.first / blocks_per_frame);
}

void Allocator::give_back(Range range) {
  used_.set(range, false);
  for (std::uint64_t* cursor : {&empty_cursor_, &gap_cursor_, &run_cursor_})
    *cursor = std::min(*cursor, range.first / blocks_per_frame);
  for (std::uint64_t at = range.first; at < range.end();) at = index_run_at(at);
}

// Raises the bound for the free run that has this block. Returns the first address that this may not have covered.
std::uint64_t Allocator::index_run_at(std::uint64_t address) {
  const std::uint64_t group = address / blocks_per_group;
  const Range whole = used_.range_of(group);
  if (runs_.bound(group) >= std::min(longest_request, whole.count - used_.used(group))) return whole.end();
  std::uint64_t frame = address / blocks_per_frame;
  if (frame % frames_per_group > 0) --frame;
  while (frame % frames_per_group > 0 && used_.frame(frame) == 0) --frame;
  Range run{frame * blocks_per_frame, 0};
  while (run.end() <= address) run = used_.first_clear({run.end(), whole.end() - run.end()});
  if (run.count > runs_.bound(group)) runs_.set(group, run.count);
  return run.end();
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

// Takes up to `count` blocks from the group's runs of at least `least` blocks, and returns how many. Makes the group's
// bound exact.
std::uint64_t Allocator::take_runs(std::uint64_t group, std::uint64_t least, std::uint64_t count, Ranges& taken) {
  const Range whole = used_.range_of(group);
  std::uint64_t left = count, longest = 0;
  for (Range run{whole.first, 0}; run.end() < whole.end() && used_.used(group) < whole.count;) {
    run = used_.first_clear({run.end(), whole.end() - run.end()});
    const Range part{run.first, run.count >= least ? std::min(run.count, left) : 0};
    longest = std::max(longest, run.count - part.count);
    if (part.count == 0) continue;
    take(part);
    append(taken, part);
    left -= part.count;
  }
  runs_.set(group, longest);
  return count - left;
}

// One run for all that is left if there is one, else those within a quarter of the longest.
Ranges Allocator::take_longest_runs(std::uint64_t count) {
  const auto least_for = [&](std::uint64_t longest) { return longest >= count ? count : longest - longest / 4; };
  Ranges taken;
  for (unsigned missed = 0; count > 0;) {
    const std::uint64_t least = least_for(runs_.highest()), group = runs_.first_with(least);
    std::uint64_t blocks = take_runs(group, least, count, taken);
    if (blocks == 0 && runs_.bound(group) > 0 && ++missed > max_missed_groups)
      blocks = take_runs(group, least_for(runs_.bound(group)), count, taken);
    count -= blocks;
  }
  return taken;
}

Ranges Allocator::take_large(std::uint64_t goal, std::uint32_t offset, std::uint32_t count) {
  if (free_blocks() < count) return {};
  if (goal % blocks_per_frame != offset || !used_.is_clear({goal, count})) {
    const std::uint64_t frames = (offset + count + blocks_per_frame - 1) / blocks_per_frame;
    goal = used_.empty_frames() < frames ? no_address : find_empty_frames(frames);
    if (goal == no_address) return take_longest_runs(count);
    goal += offset;
  }
  take({goal, count});
  return {Range{goal, count}};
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
