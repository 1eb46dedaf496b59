#include "core/store/object.hpp"

#include <algorithm>
#include <bit>
#include <cstring>

#include "core/base/sim_bug.hpp"

namespace sd::store_detail {

void OpQueue::pop() {
  ops[head++] = {};
  if (empty()) {
    clear();
  } else if (head >= 64) {
    ops.erase(ops.begin(), ops.begin() + static_cast<std::ptrdiff_t>(head));
    head = 0;
  }
}

void OpQueue::clear() {
  ops.clear();
  head = 0;
}

bool Edges::has(std::uint32_t block) const { return std::ranges::find(blocks, block, &Edge::block) != blocks.end(); }

void Edges::fill(std::uint32_t block, std::byte* whole) const {
  const auto edge = std::ranges::find(blocks, block, &Edge::block);
  if (edge != blocks.end()) std::memcpy(whole, edge->data.data(), limits::block_size);
}

ObjectInfo info_of(const Object& o) {
  if (!o.exists) return {};
  ObjectInfo info{true, o.meta.incomplete, o.meta.version, o.meta.base, o.meta.allocated_blocks(), o.meta.lossy};
  info.lost_metadata = o.meta.torn;
  info.never_loaded = o.meta.torn && !o.entry->was_loaded;
  info.interrupted = o.meta.interrupted && !o.meta.torn;
  return info;
}

Allocation allocation_of(const Entry& entry) {
  const Object* o = entry.object;
  if (!o || !o->loaded) return entry.allocation;
  Allocation allocation = o->load_status == Status::ok ? Allocation{} : entry.allocation;
  allocation.known = true;
  if (!o->exists && o->pending.empty()) return allocation;
  BlockMap blocks = o->meta.allocated;
  for (const PendingUpdate& update : o->pending)
    for (const PendingPart& part : update.parts)
      set_blocks(blocks, part.record.first, part.record.count, part.record.kind == journal::Kind::write);
  unsigned count = 0, full_runs = 0;
  for (const std::uint64_t word : blocks) {
    if (word == 0) continue;
    if (word == UINT64_MAX) {
      count += 64;
      full_runs += 8;
      continue;
    }
    count += static_cast<unsigned>(std::popcount(word));
    std::uint64_t full = word & word >> 4;
    full &= full >> 2;
    full_runs += static_cast<unsigned>(std::popcount(full & full >> 1 & 0x0101010101010101ull));
  }
  if (SD_BUG(count_trimmed_blocks))  // their checksums stay
    count = limits::blocks_per_object - static_cast<unsigned>(std::ranges::count(o->meta.block_crc, 0u));
  allocation.blocks = static_cast<std::uint16_t>(count);
  allocation.full_runs = static_cast<std::uint8_t>(full_runs);
  const bool will_write_slot = o->dirty || o->checkpoint.pending || !o->pending.empty();
  const bool two_slots = o->slots.newest.sequence + will_write_slot > 1;
  allocation.meta_blocks = (two_slots ? meta_file_bytes : meta_slot_bytes) / limits::block_size;
  if (o->extents.in_use)
    allocation.meta_blocks = std::max<std::uint8_t>(entry.stored ? entry.stored->base_blocks : 0, 1);
  allocation.stored = true;
  return allocation;
}

}  // namespace sd::store_detail
