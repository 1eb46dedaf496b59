#include "core/store/extent/extent_budget.hpp"

namespace sd::store_detail {

using limits::block_size;

namespace {

constexpr std::size_t max_owner_changes = 1u << 17;  // between checkpoints

// At least the blocks that `op` writes and that have no address.
std::uint64_t unmapped_blocks(const extent::ExtentMap& map, const Op& op) {
  if (op.kind == OpKind::repair) return 1 - map.mapped(op.offset, 1);
  if (op.kind == OpKind::put_chunk) {
    std::uint64_t blocks = 0;
    for (std::uint32_t i = 0; i < blocks_per_chunk; ++i)
      if ((op.mask >> i & 1) != 0) blocks += 1 - map.mapped(op.offset * blocks_per_chunk + i, 1);
    return blocks;
  }
  const std::uint32_t first = op.offset / block_size;
  const std::uint32_t count = (op.offset + op.length + block_size - 1) / block_size - first;
  return count - map.mapped(first, count);
}

}  // namespace

// Each pending update may be settled in a checkpoint of its own.
std::uint64_t ExtentBudget::pending_blocks() const {
  return pending_.bytes() / block_size + pending_.updates() * max_base_blocks;
}

bool ExtentBudget::has_now(std::uint64_t blocks) const {
  const std::uint64_t bases = (changes_.dirty_objects() + checkpointed_) * max_base_blocks;
  return area_.ledger.free_blocks() >= blocks + bases + pending_blocks();
}

// A large update would be written twice now. It waits only if that frees enough for many, or a nearly full store would
// need a checkpoint for each.
bool ExtentBudget::should_wait_for_space(std::uint64_t blocks) const {
  return blocks >= blocks_per_chunk && !can_spare(blocks) && area_.ledger.soon_free_blocks() >= blocks + area_.margin();
}

Admission ExtentBudget::admit(const Object& o, const Op& op, std::size_t blocks) {
  extent::Ledger& ledger = area_.ledger;
  if (ledger.changes() >= max_owner_changes) return Admission::after_checkpoint;
  if (op.kind == OpKind::remove || op.kind == OpKind::settle || op.kind == OpKind::drop) return Admission::ok;
  const bool creates = !o.exists && o.pending.empty();
  if (creates && cache_.entries().size() > log_.max_objects()) return Admission::no_space;
  if (can_spare(blocks + first_base_blocks())) return Admission::ok;
  if (should_wait_for_space(blocks)) ledger.skip_discards();
  if (should_wait_for_space(blocks)) return Admission::after_checkpoint;

  const std::uint64_t unmapped = std::min<std::uint64_t>(blocks, unmapped_blocks(o.extents.map, op));
  const bool grows = unmapped > 0 || creates;
  std::uint64_t needed = max_base_blocks + (op.kind == OpKind::prepare ? blocks : unmapped);
  // Pending overwrites stop earlier than others, because only their owner can free what they hold.
  const std::uint64_t kept = area_.margin() / (op.trims ? 4 : grows ? 1 : op.kind == OpKind::prepare ? 2 : 3);
  if (creates || (op.kind != OpKind::zero && op.mode != Prepare::zero))
    needed += kept + (grows ? first_base_blocks() : 0);
  if (!has_now(needed)) ledger.skip_discards();
  if (has_now(needed)) return Admission::ok;
  const std::uint64_t available = ledger.free_blocks() + ledger.soon_free_blocks();
  if (available >= needed + pending_blocks()) return Admission::after_checkpoint;
  if (available >= needed && op.kind == OpKind::prepare) return Admission::after_settling;
  return grows ? Admission::no_space : Admission::no_space_at_all;
}

// Early enough for direct writes to go on while it runs.
bool ExtentBudget::wants_checkpoint() const {
  const extent::Ledger& ledger = area_.ledger;
  if (ledger.changes() >= max_owner_changes / 2) return true;
  const std::uint64_t released = ledger.released_blocks();
  return released > area_.margin() / 4 &&
         (!can_spare(2 * released) || 2 * released > ledger.used().empty_frames() * extent::blocks_per_frame);
}

std::uint64_t ExtentBudget::free_bytes() const {
  const std::uint64_t blocks = area_.ledger.free_blocks() + area_.ledger.soon_free_blocks();
  return (blocks - std::min(blocks, area_.margin() + first_base_blocks() + pending_blocks())) * block_size;
}

std::uint64_t ExtentBudget::free_objects() const {
  const std::uint64_t most = log_.max_objects();
  return most - std::min<std::uint64_t>(most, cache_.entries().size());
}

}  // namespace sd::store_detail
