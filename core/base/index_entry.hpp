// An entry of a VDI's index as it is stored: two words of 32 bits for one data object.
//
//   first word                 second word
//   0                          0: no object of its own; 1: lost; all ones: a tombstone
//   the VDI's id               the pieces that its object lacks
//   bit 31, the VDI's id       likewise, and the entry is doubted
//   bit 31, the kind << 24     `awaited`, of a doubted entry without an object
#pragma once

#include <cstdint>

#include "core/base/codec.hpp"
#include "core/base/loss_note.hpp"

namespace sd {

struct IndexEntry {
  enum class Kind : std::uint8_t {
    none,       // reads go to the ancestors
    tombstone,  // zeros, whatever the ancestors have; from trim_level on
    lost,       // every block is unreadable, and no replica stores the object; from lost_entries_level on
    own,
    foreign,  // it names another VDI, so the index is corrupt
  };
  Kind kind = Kind::none;
  std::uint32_t missing = 0;  // of an own object: the pieces that it shares
  // The index has lost writes, so the ancestors' data that shows here may have been trimmed. From disasters_level on.
  bool doubted = false;
  // Not no_node: it is doubted, and an object of its own may have been lost too. That node had all its writes.
  NodeTag awaited = no_node;

  [[nodiscard]] bool may_name_object() const { return kind >= Kind::own || awaited != no_node; }
  void encode(Writer& out, Vid vid) const;
  static IndexEntry decode(Reader& in, Vid vid);
  friend bool operator==(const IndexEntry&, const IndexEntry&) = default;
};

}  // namespace sd
