#include "core/store/extent/ledger.hpp"

#include <utility>

#include "core/base/sim_bug.hpp"

namespace sd::extent {

namespace {
constexpr std::size_t max_queued_discards = 65536;
constexpr std::uint64_t max_discard_blocks = blocks_per_group;
}  // namespace

void Ledger::note(Range range, bool owned) {
  if (!changes_.empty() && changes_.back().owned == owned && changes_.back().range.end() == range.first)
    changes_.back().range.count += range.count;
  else
    changes_.push_back({range, owned});
}

void Ledger::grow(std::uint64_t blocks) {
  Bitmap larger = used().copy();
  larger.grow(blocks);
  allocator_ = Allocator(std::move(larger));
  if (unclaimed_) unclaimed_->grow(blocks);
}

void Ledger::own(Range range) {
  if (replaying_) allocator_.take(range);
  held_[reserved].remove(range);
  note(range, true);
}

void Ledger::release(Range range, bool discard) {
  note(range, false);
  claim(range);
  if (SD_BUG(extent_early_reuse)) return allocator_.give_back(range);
  held_[discard ? trimmed : released].add(range);
}

void Ledger::cancel(Range range) {
  if (replaying_) return;
  for (const Range part : held_[reserved].within(range)) held_[released].add(part);
  held_[reserved].remove(range);
}

void Ledger::reserve_for_replay(Range range) {
  for (const Range part : used().find(range, false)) {
    allocator_.take(part);
    reserve(part);
  }
}

void Ledger::end_replay(const Ranges& pending) {
  replaying_ = false;
  RangeSet unused = held_[reserved];
  for (const Range range : pending) unused.remove(range);
  for (const Range range : unused.all()) cancel(range);
}

std::uint64_t Ledger::soon_free_blocks() const {
  std::uint64_t blocks = 0;
  for (const RangeSet& set : held_) blocks += set.blocks();
  return blocks - reserved_blocks();
}

std::vector<OwnerChange> Ledger::begin_checkpoint() {
  held_[released_in_checkpoint] = std::exchange(held_[released], {});
  held_[trimmed_in_checkpoint] = std::exchange(held_[trimmed], {});
  return std::exchange(changes_, {});
}

void Ledger::free_all(Held state) {
  for (const Range range : std::exchange(held_[state], {}).all()) allocator_.give_back(range);
}

void Ledger::end_checkpoint() {
  free_all(released_in_checkpoint);
  for (const Range range : std::exchange(held_[trimmed_in_checkpoint], {}).all()) {
    if (range.count >= blocks_per_frame && held_[to_discard].ranges() < max_queued_discards)
      held_[to_discard].add(range);
    else
      allocator_.give_back(range);
  }
}

GroupBits Ledger::owned_bits(std::uint64_t group) const {
  GroupBits bits = used().group(group);
  for (const RangeSet& set : held_)
    for (const Range range : set.within(used().range_of(group)))
      each_frame(range, [&](std::uint64_t frame, std::uint16_t mask) { bits[frame % frames_per_group] &= ~mask; });
  return bits;
}

std::optional<Range> Ledger::begin_discard() {
  if (held_[to_discard].empty()) return {};
  Range range = held_[to_discard].front();
  range.count = std::min(range.count, max_discard_blocks);
  held_[to_discard].remove(range);
  held_[discarding].add(range);
  return range;
}

void Ledger::end_discard(Range range) {
  held_[discarding].remove(range);
  allocator_.give_back(range);
}

void Ledger::begin_audit() {
  unclaimed_ = used().copy();
  for (const RangeSet& set : held_)
    for (const Range range : set.all()) claim(range);
}

void Ledger::claim(Range range) {
  if (unclaimed_) unclaimed_->set(range, false);
}

void Ledger::end_audit() {
  const Bitmap leaked = *std::exchange(unclaimed_, std::nullopt);
  for (std::uint64_t group = 0; group < leaked.groups(); ++group)
    if (leaked.used(group) > 0)
      for (const Range range : leaked.find(leaked.range_of(group), true)) release(range, true);
}

}  // namespace sd::extent
