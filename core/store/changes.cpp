#include "core/store/changes.hpp"

#include "core/base/assert.hpp"
#include "core/base/codec.hpp"
#include "core/base/sim_bug.hpp"
#include "core/store/layout.hpp"

namespace sd::store_detail {

using journal::Kind;
using limits::block_size;

Slice encode_checkpointed(const Object& o, BufferPool& pool) {
  Slice out = pool.allocate(meta_slot_bytes);
  encode_meta_slot(o.key, o.checkpoint.slot, o.meta,
                   std::span<std::byte, meta_slot_bytes>(out.mutable_data(), meta_slot_bytes));
  return out;
}

void Changes::note(Object& o, const journal::Record& record, std::uint64_t sequence) {
  o.last_sequence = sequence;
  if (record.kind == Kind::begin_sync || record.kind == Kind::end_sync || record.kind == Kind::place) return;
  o.data_sequence = sequence;
  if (record.kind != Kind::write || record.loses_all()) o.hole_sequence = sequence;
}

void Changes::touch(Object& o, const journal::Record& record, std::uint64_t sequence) {
  note(o, record, sequence);
  before_change(o);
  forget_pending(o, record);
}

void Changes::keep(Object& o, const journal::Record& record, const journal::Point& before,
                   std::span<const std::uint32_t> crcs, std::span<const Slice> slices) {
  o.last_sequence = before.through + 1;
  pending_.add(o, record, before, crcs, slices);
}

// What the record leaves pending, once it has its effect.
void Changes::forget_pending(Object& o, const journal::Record& record) {
  if (o.pending.empty()) return;
  if (context_.has_extents()) note_unapplied(o);  // see put_direct
  if (record.kind == Kind::settle) pending_.forget(o, record.version);
  if (record.kind == Kind::drop) pending_.forget_above(o, record.version);
  if (record.kind == Kind::remove || record.kind == Kind::begin_sync ||
      (record.kind == Kind::settle && record.mask != 0))
    pending_.forget_all(o);
}

void Changes::mark_lost(Object& o) {
  before_change(o);
  pending_.forget_all(o);
  o.exists = o.lost_changes = o.meta.torn = o.meta.incomplete = true;
}

void Changes::drop_files(Object& o) {
  o.exists = false;
  o.meta = {};
  o.current_removed = true;
  note_unapplied(o);
}

void Changes::before_change(Object& o) {
  if (o.checkpoint.wants_snapshot()) o.checkpoint.snapshot = encode_checkpointed(o, context_.pool);
  if (o.dirty) return;
  o.dirty = true;
  dirty_.push_back(&o);
  schedule_checkpoint();
}

void Changes::schedule_checkpoint() {
  if (checkpoint_deadline_ == never) checkpoint_deadline_ = context_.now + context_.options.checkpoint_delay;
}

void Changes::note_unapplied(Object& o) {
  if (o.in_unapplied) return;
  o.in_unapplied = true;
  unapplied_.push_back(&o);
  if (apply_deadline_ == never) apply_deadline_ = context_.now + context_.options.apply_delay;
}

// The object as if never written. What its files hold is of no interest any more.
void Changes::reset(Object& o) {
  context_.layout->reset(o);
  o.meta = {};
  o.placing.forget();
  o.being_copied = false;
  bytes_ -= o.current.bytes();
  current_bytes_ -= o.current.bytes();
  o.current.clear();
}

void Changes::set_version(Object& o, const journal::Record& record) const {
  if (o.meta.torn) return;
  if (record.version.generation != o.meta.version.generation) o.meta.base = record.prev;
  o.meta.version = record.version;
}

void Changes::put_blocks(Object& o, std::uint32_t first, std::span<const std::uint32_t> crcs, const Slice& data) {
  const std::uint64_t before = o.current.bytes();
  o.current.put(first, data);
  bytes_ += o.current.bytes() - before;
  current_bytes_ += o.current.bytes() - before;
  for (std::uint32_t i = 0; i < crcs.size(); ++i) o.meta.set_block(first + i, crcs[i]);
  context_.layout->map(o, first, static_cast<std::uint32_t>(crcs.size()));
  note_unapplied(o);
}

// The next round has nothing to write for this. But it waits for the reads of the old extents before they are reused.
void Changes::put_direct(Object& o, const journal::Record& record, const Slice& payload) {
  const std::uint64_t current = o.current.bytes(), frozen = o.frozen.overlay.bytes();
  o.current.erase(record.first, record.count);
  o.frozen.overlay.erase(record.first, record.count);
  current_bytes_ -= current - o.current.bytes();
  bytes_ -= current - o.current.bytes() + frozen - o.frozen.overlay.bytes();
  const DirectData data(record, payload.bytes());
  for (std::uint32_t i = 0; i < record.count; ++i) o.meta.set_block(record.first + i, data.checksum(i));
  context_.layout->map_direct(o, record.first, data);
  note_unapplied(o);
}

void Changes::drop_blocks(Object& o, std::uint32_t first, std::uint32_t count) {
  if (!o.meta.any_allocated(first, count)) return;
  const std::uint64_t before = o.current.bytes();
  o.current.punch(first, count);
  bytes_ -= before - o.current.bytes();
  current_bytes_ -= before - o.current.bytes();
  o.meta.clear_blocks(first, count);
  context_.layout->unmap(o, first, count);
  note_unapplied(o);
}

void Changes::absorb(Object& o, const journal::Record& record, std::uint64_t sequence,
                     std::span<const std::uint32_t> crcs, std::span<const Slice> slices) {
  note(o, record, sequence);
  before_change(o);
  if (record.creates) reset(o);
  if (record.kind == Kind::settle) absorb_settle(o, record);
  forget_pending(o, record);
  if (record.kind == Kind::settle || record.kind == Kind::drop) return;
  if (record.kind == Kind::remove) {
    reset(o);
    o.exists = false;
    o.current_removed = true;
    note_unapplied(o);
    return;
  }
  o.exists = true;
  switch (record.kind) {
    case Kind::write: absorb_write(o, record, crcs, slices); break;
    case Kind::place: absorb_placed(o, record, slices[0]); break;
    case Kind::zero: absorb_zero(o, record); break;
    case Kind::begin_sync:
      o.meta.incomplete = true;
      o.meta.interrupted = record.mask != 0;
      o.meta.version = std::max(o.meta.version, record.version);
      break;
    case Kind::chunk: absorb_chunk(o, record, crcs, slices); break;
    case Kind::repair: put_blocks(o, record.first, crcs, slices[0]); break;
    case Kind::lose: absorb_lost(o, record, slices[0]); break;
    case Kind::end_sync: absorb_end_of_copy(o, slices[0]); break;
    case Kind::note: o.meta.note = journal::decode_note(slices[0]); break;
    case Kind::settle:
    case Kind::drop:
    case Kind::remove: break;
  }
  context_.layout->changed(o, record);
}

// Each pending update as if it came now.
void Changes::absorb_settle(Object& o, const journal::Record& record) {
  for (const PendingUpdate& update : o.pending) {
    if (update.version > record.version && !SD_BUG(settle_too_much)) break;
    o.exists = true;
    for (const PendingPart& part : update.parts) {
      if (part.record.kind == Kind::write)
        absorb_write(o, part.record, part.crcs, part.slices);
      else if (part.record.kind == Kind::note)
        o.meta.note = journal::decode_note(part.slices[0]);
      else
        absorb_zero(o, part.record);
      context_.layout->changed(o, part.record);
    }
  }
}

void Changes::absorb_zero(Object& o, const journal::Record& record) {
  o.meta.recent.remember(record.origin, context_.options.remembered_writes);
  set_version(o, record);
  drop_blocks(o, record.first, record.count);
  o.meta.touch_chunks(record.first, record.count, record.version);
}

void Changes::absorb_write(Object& o, const journal::Record& record, std::span<const std::uint32_t> crcs,
                           std::span<const Slice> slices) {
  o.meta.recent.remember(record.origin, context_.options.remembered_writes);
  set_version(o, record);
  if (record.loses_all()) lose_all(o, record.blocks_lost());
  o.meta.touch_chunks(record.first, record.count, record.version);
  if (record.direct) return put_direct(o, record, slices[0]);
  std::uint32_t at = 0;
  for (const Slice& slice : slices) {
    const auto count = static_cast<std::uint32_t>(slice.size() / block_size);
    if (count > 0) put_blocks(o, record.first + at, crcs.subspan(at, count), slice);
    at += count;
  }
}

void Changes::absorb_chunk(Object& o, const journal::Record& record, std::span<const std::uint32_t> crcs,
                           std::span<const Slice> slices) {
  o.meta.chunk_version[record.first / blocks_per_chunk] = record.version;
  if (record.direct) return put_direct(o, record, slices[0]);
  std::uint32_t at = 0;
  for (std::uint32_t i = 0; i < blocks_per_chunk;) {
    const bool present = (record.mask >> i & 1) != 0;
    std::uint32_t n = 1;
    while (i + n < blocks_per_chunk && ((record.mask >> (i + n) & 1) != 0) == present) ++n;
    if (present) {
      put_blocks(o, record.first + i, crcs.subspan(at, n),
                 slices[0].part(std::size_t{at} * block_size, std::size_t{n} * block_size));
      at += n;
    } else {
      drop_blocks(o, record.first + i, n);
    }
    i += n;
  }
}

void Changes::absorb_placed(Object& o, const journal::Record& record, const Slice& checksums) const {
  o.meta.recent.remember(record.origin, context_.options.remembered_writes);
  set_version(o, record);
  Reader crcs(checksums.bytes());
  for (std::uint32_t i = 0; i < record.count; ++i) o.meta.set_block(record.first + i, crcs.u32());
  o.meta.touch_chunks(record.first, record.count, record.version);
  o.file_dirty = true;
}

// As below, but nobody knows what the blocks held: no checksum is that of zeros, which is what a hole reads as.
void Changes::lose_all(Object& o, std::uint32_t blocks) {
  constexpr std::uint32_t unknown = 0;
  o.current.punch(0, limits::blocks_per_object);
  context_.layout->unmap(o, 0, limits::blocks_per_object);
  note_unapplied(o);
  for (std::uint32_t block = 0; block < blocks; ++block) o.meta.set_block(block, unknown);
  o.meta.touch_chunks(0, blocks, o.meta.version);
  o.meta.lossy = true;
}

// A hole with a checksum: whatever is read there does not match it, or is right.
void Changes::absorb_lost(Object& o, const journal::Record& record, const Slice& wanted) {
  Reader crcs(wanted.bytes());
  for (std::uint32_t i = 0; i < blocks_per_chunk; ++i) {
    if ((record.mask >> i & 1) == 0) continue;
    drop_blocks(o, record.first + i, 1);
    o.current.punch(record.first + i, 1);
    note_unapplied(o);
    o.meta.set_block(record.first + i, crcs.u32());
  }
  o.meta.lossy = true;
}

void Changes::absorb_end_of_copy(Object& o, const Slice& slot) const {
  ObjectMeta told;
  if (decode_meta_slot(slot.bytes(), o.key, told))
    o.meta = told;
  else
    o.meta.torn = o.meta.incomplete = true;
}

void Changes::freeze(std::vector<Object*>& round) {
  round.swap(unapplied_);
  for (Object* o : round) {
    SD_ASSERT(o->frozen.overlay.empty() && !o->frozen.removed && o->reads.older() == 0, "the round before has ended");
    o->in_unapplied = false;
    o->frozen.in_round = true;
    o->frozen.overlay.swap(o->current);
    o->frozen.removed = std::exchange(o->current_removed, false);
    o->frozen.uncached = std::exchange(o->current_uncached, false);
    o->reads.newest ^= 1;
    context_.layout->freeze(*o);
    if (o->frozen.removed) {  // a new object of this name begins with new files
      o->slots = {};
      o->file_dirty = false;
    }
  }
  current_bytes_ = 0;
}

void Changes::list(std::vector<Object*>& checkpoint, std::uint64_t journal_id, std::uint64_t through) {
  checkpoint_deadline_ = never;
  checkpoint.swap(dirty_);
  for (Object* o : checkpoint) {
    o->dirty = false;
    o->checkpoint = {true, true, o->exists, {o->slots.newest.sequence + 1, journal_id, through}, {}};
  }
}

void Changes::applied(Object& o) {
  bytes_ -= o.frozen.overlay.bytes();
  o.frozen.overlay.clear();
  o.frozen.removed = o.frozen.in_round = false;
}

std::string_view Changes::check_state(std::uint64_t most) const {
  if (current_bytes_ > bytes_) return "what no round has taken is part of what is in memory";
  if (bytes_ > most) return "only so much that is not in files is in memory";
  for (const auto* list : {&unapplied_, &dirty_})
    if (!list->empty() && !(list == &dirty_ ? list->back()->dirty : list->back()->in_unapplied))
      return "an object knows that it has changed";
  return {};
}

}  // namespace sd::store_detail
