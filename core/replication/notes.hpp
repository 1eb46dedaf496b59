// How an owner keeps and obeys the notes of its objects (core/base/loss_note.hpp).
//
// Object::note belongs to the newest version that was given out. Reads wait for overlapping writes, so it is right for
// them too.
#pragma once

#include <optional>

#include "core/replication/object.hpp"

namespace sd::replication::notes {

// An empty one if it has none.
const LossNote& of(const Object& object);
// The note changes when a write is sent. What was derived from the old one, such as a map of blocks, ends only with it.
bool is_changing(const Context& context, const Object& object);
void set(Object& object, const LossNote& note);
// The blocks of the data object that lie within the VDI.
Blocks blocks_in_vdi(const Context& context, std::uint32_t index);
AddMarks& marks_of(Op& write);

// For the write or zero that is next in line. ok: it may start; another status: it ends with that; nothing: it waits.
std::optional<Status> admit_write(Context& context, const Object& object, Op& op);
// It gets its version now: sets Op::note if it changes the note.
void on_write(const Context& context, Object& object, Op& op);

bool fails_read(const Object& object, const Op& read);
// Adds the blocks that hide the ancestors' data by the note alone. `maps`: the reply to a read of `blocks`.
Payload complete_block_maps(const Context& context, const Object& object, const Payload& maps);

}  // namespace sd::replication::notes
