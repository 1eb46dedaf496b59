#include "core/replication/notes.hpp"

#include <algorithm>
#include <cstring>

#include "core/base/sim_bug.hpp"
#include "core/replication/vdi_end.hpp"

namespace sd::replication::notes {
namespace {

// A VDI may end inside a block.
Blocks overwritten_by(const Context& context, const Object& object, const Op& op) {
  const bool to_end = op.offset + op.length >= bytes_in_vdi(context, object.oid.index());
  return blocks_covered(op.offset, to_end ? limits::object_size - op.offset : op.length);
}

bool changes_note(const Object& object, const Op& op) {
  return object.oid.is_data() && op.kind != Op::Kind::verify && (object.note || op.change);
}

bool concerns_loss(const Op& op) {
  const auto* marks = op.change ? std::get_if<AddMarks>(&op.change->what) : nullptr;
  return op.change && (!marks || marks->older.any());
}

// Writes that are being prepared get their versions in any order. They do not overlap, so pins alone do not mind.
bool needs_order(const Context& context, const Object& object, const Op& op) {
  const LossNote& note = of(object);
  return concerns_loss(op) || (note.unreadable | note.older | note.fillable | note.damaged).any() ||
         std::ranges::any_of(object.preparing, [&](std::uint64_t id) { return concerns_loss(*context.ops.find(id)); });
}

// Only the audit's own result can shrink the record under its writes.
bool is_recorded(Context& context, const Object& object, NoteChange& change) {
  const auto* replace = std::get_if<ReplaceNote>(&change.what);
  const Blocks added = (replace ? replace->next.older : std::get<AddMarks>(change.what).older) & ~of(object).older;
  if (added.none()) return true;
  if (change.asked_at == 0 && !replace) change.asked_at = context.state.applied;
  cluster::LossRanges ranges;
  ranges.older.add(object.oid.index());
  return context.recorder.is_recorded(object.oid, ranges, change.asked_at, false);
}

}  // namespace

const LossNote& of(const Object& object) {
  static const LossNote none;
  return object.note ? *object.note : none;
}

bool is_changing(const Context& context, const Object& object) {
  return std::ranges::any_of(object.writes, [&](std::uint64_t id) { return context.ops.find(id)->change != nullptr; });
}

void set(Object& object, const LossNote& note) {
  object.note = note.empty() ? nullptr : std::make_unique<LossNote>(note);
}

Blocks blocks_in_vdi(const Context& context, std::uint32_t index) {
  return blocks_touched(0, bytes_in_vdi(context, index));
}

AddMarks& marks_of(Op& write) {
  if (!write.change) write.change = std::make_unique<NoteChange>();
  return std::get<AddMarks>(write.change->what);
}

std::optional<Status> admit_write(Context& context, const Object& object, Op& op) {
  if (!changes_note(object, op)) return Status::ok;
  if (!object.preparing.empty() && needs_order(context, object, op)) return {};
  if (const auto* replace = op.change ? std::get_if<ReplaceNote>(&op.change->what) : nullptr) {
    const bool differs = replace->expected != of(object) && !(replace->expected.empty() && !object.note);
    if (differs || replace->expected_version.value_or(object.version) != object.version) return Status::behind;
  } else if (op.length > 0 &&
             (blocks_touched(op.offset, op.length) & ~overwritten_by(context, object, op) & of(object).unreadable)
                 .any()) {
    return Status::damaged;
  }
  if (op.change && !is_recorded(context, object, *op.change)) return {};
  return Status::ok;
}

void on_write(const Context& context, Object& object, Op& op) {
  op.note.reset();
  if (!changes_note(object, op)) return;
  LossNote next = of(object);
  if (const auto* replace = op.change ? std::get_if<ReplaceNote>(&op.change->what) : nullptr) {
    next = replace->next;
  } else {
    const AddMarks marks = op.change ? std::get<AddMarks>(op.change->what) : AddMarks{};
    if (op.length > 0 && !SD_BUG(fill_over_new_write)) {
      const Blocks whole = overwritten_by(context, object, op);
      next.clear(whole & ~marks.partial);
      next.pinned &= ~whole;
      next.fillable &= ~blocks_touched(op.offset, op.length);
    } else if (op.length > 0) {
      next.unreadable &= ~overwritten_by(context, object, op);
    }
    next.older |= marks.older & ~next.unreadable;
    next.pinned |= marks.pinned;
  }
  if (next == of(object)) return;
  op.note = next.encode();
  set(object, next);
}

bool fails_read(const Object& object, const Op& read) {
  return object.note && !read.blocks && (object.note->unreadable & blocks_touched(read.offset, read.length)).any();
}

// With erasure coding a second map follows, of the blocks that are unsure.
Payload complete_block_maps(const Context& context, const Object& object, const Payload& maps) {
  constexpr std::size_t map_bytes = limits::blocks_per_object / 8;
  const Blocks own = of(object).unreadable | of(object).pinned;
  Slice bytes = context.pool.copy_of(joined(maps, context.pool).bytes());
  for (std::size_t block = 0; block < own.size(); ++block) {
    if (!own[block]) continue;
    const std::byte bit = std::byte{1} << block % 8;
    bytes.mutable_data()[block / 8] |= bit;
    if (bytes.size() >= 2 * map_bytes) bytes.mutable_data()[map_bytes + block / 8] &= ~bit;
  }
  return {std::move(bytes)};
}

}  // namespace sd::replication::notes
