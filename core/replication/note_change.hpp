// What a write does to its object's note, beyond ending the loss of the blocks that it overwrites.
#pragma once

#include <cstdint>
#include <optional>
#include <variant>

#include "core/base/loss_note.hpp"

namespace sd::replication {

// Of a write that brings a client's data.
struct AddMarks {
  Blocks partial = {};  // the client wrote only a part of these, although the write has them whole
  Blocks older = {};    // these include data that may be older
  Blocks pinned = {};
};

// Of a write by the audit. It ends with `behind`, and writes nothing, unless the object is as expected.
struct ReplaceNote {
  LossNote expected;
  LossNote next;
  std::optional<Version> expected_version = {};
};

struct NoteChange {
  std::variant<AddMarks, ReplaceNote> what;
  std::uint64_t asked_at = 0;  // log index at which it began to wait for the record
};

}  // namespace sd::replication
