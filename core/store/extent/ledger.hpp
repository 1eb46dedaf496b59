// The state of every block of a drive:
//
//   free -> reserved -> owned -> released -> (discarded) -> free
//
// Only `owned` is stored at a checkpoint. A released block becomes free when a checkpoint that began later has ended.
#pragma once
#include <array>
#include <optional>
#include <vector>

#include "core/store/extent/allocator.hpp"

namespace sd::extent {

struct OwnerChange {
  Range range;
  bool owned = false;
};

class Ledger {
 public:
  Ledger() = default;
  explicit Ledger(Bitmap owned) : allocator_(std::move(owned)) {}

  void grow(std::uint64_t blocks);  // to this size, with free blocks

  // Pass what it hands out to reserve or own.
  Allocator& allocator() { return allocator_; }
  void reserve(Range range) { held_[reserved].add(range); }
  void own(Range range);
  void release(Range range, bool discard);
  // Releases the part of `range` that is still reserved. Does nothing before end_replay.
  void cancel(Range range);

  // A journal record names this range: reserves the part of it that is free.
  void reserve_for_replay(Range range);
  // Releases all that is reserved, except for `pending`.
  void end_replay(const Ranges& pending);

  // Returns the changes since the last checkpoint, in order.
  std::vector<OwnerChange> begin_checkpoint();
  void end_checkpoint();
  GroupBits owned_bits(std::uint64_t group) const;

  std::optional<Range> begin_discard();
  void end_discard(Range range);
  void skip_discards() { free_all(to_discard); }

  // An audit releases the blocks that were owned at its beginning and that nobody has claimed or released since.
  void begin_audit();
  void claim(Range range);
  void end_audit();
  void abort_audit() { unclaimed_.reset(); }

  const Bitmap& used() const { return allocator_.used(); }
  std::uint64_t free_blocks() const { return allocator_.free_blocks(); }
  std::uint64_t reserved_blocks() const { return held_[reserved].blocks(); }
  std::uint64_t owned_blocks() const { return used().used() - reserved_blocks() - soon_free_blocks(); }
  std::uint64_t soon_free_blocks() const;
  // What waits for the next checkpoint to begin.
  std::uint64_t released_blocks() const { return held_[released].blocks() + held_[trimmed].blocks(); }
  std::size_t changes() const { return changes_.size(); }

 private:
  enum Held : std::uint8_t {
    reserved,
    released,
    trimmed,
    released_in_checkpoint,
    trimmed_in_checkpoint,
    to_discard,
    discarding,
    held_states,
  };
  void note(Range range, bool owned);
  void free_all(Held state);

  Allocator allocator_;
  std::array<RangeSet, held_states> held_;  // neither free nor owned
  std::vector<OwnerChange> changes_;
  std::optional<Bitmap> unclaimed_;
  bool replaying_ = true;
};

}  // namespace sd::extent
