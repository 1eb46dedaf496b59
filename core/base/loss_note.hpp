// Which blocks of an object a disaster has affected: docs/design/loss-record.md. From disasters_level on.
//
// The note is part of the object's metadata. A write replaces it atomically, and every copy or strip has all of it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/block_set.hpp"
#include "core/base/ids.hpp"

namespace sd {

// A node's id in 32 bits.
using NodeTag = std::uint32_t;
inline constexpr NodeTag no_node = 0;
inline constexpr NodeTag unknown_node = UINT32_MAX;  // it is no node's tag
constexpr NodeTag tag_of(NodeId id) { return static_cast<NodeTag>(id % (unknown_node - 1)) + 1; }

// The replicas that took part in the periods whose writes may be lost.
struct AwaitedReplicas {
  static constexpr std::size_t max_nodes = 6;
  std::vector<NodeTag> always;    // in all of these periods
  std::vector<NodeTag> last;      // in the last one
  std::uint64_t last_period = 0;  // its log index

  // Whether this node's complete copy at this version has every write that was flushed in those periods.
  [[nodiscard]] bool vouch_for(NodeTag holder, Version version) const;
  friend bool operator==(const AwaitedReplicas&, const AwaitedReplicas&) = default;
};

struct LossNote {
  // Blocks that have their contents from a later version than `base`.
  struct Newer {
    Version version;
    Blocks blocks;
    friend bool operator==(const Newer&, const Newer&) = default;
  };

  Blocks unreadable;  // their data is lost: reads and partial writes fail
  Blocks older;       // they may lack flushed writes
  Blocks fillable;    // of those two, the ones that nobody has written since
  Blocks damaged;     // no replica's bytes matched their checksums when they were last read
  Blocks pinned;      // they hide the ancestors' data, even if they are holes or zeros

  // The rest concerns `fillable`.
  std::uint64_t since = 0;  // log index of the declaration; copies with later versions descend from the loss
  Version base;             // the object continued from this version, so an older copy adds nothing
  Newer rewritten;          // by clients, between an earlier loss and this one
  Newer filled;             // from the newest remains so far
  AwaitedReplicas awaited;
  bool of_entry = false;  // the object was made for an index entry that was in doubt, and may never have existed
  std::uint64_t filled_from = 0;  // a hash of the remains that were last used

  [[nodiscard]] bool empty() const { return (unreadable | older | fillable | damaged | pinned).none(); }
  // A fillable block has the writes up to this version at least, so an older copy must not fill it.
  [[nodiscard]] Version version_of(std::uint32_t block) const;
  // Ends the loss of these blocks.
  void clear(const Blocks& blocks);
  // Whether a complete copy with the note `own` may fill blocks, or show that nothing was lost.
  [[nodiscard]] bool wants(NodeTag holder, Version version, const LossNote& own) const;

  // An empty note has no bytes.
  [[nodiscard]] std::string encode() const;
  // Malformed bytes mark every block as older.
  static LossNote decode(std::string_view bytes);
  friend bool operator==(const LossNote&, const LossNote&) = default;
};

// The note of *remains*: a copy or strip that was set aside, under Oid::remains().
struct RemainsNote {
  NodeTag holder = no_node;  // that stored the copy; no_node if it may have lost writes
  std::uint64_t since = 0;   // of the note that wanted it
  LossNote own;
  // The copy was incomplete. Only chunks that were written up to its version are known, each as of its last change.
  bool partial = false;

  [[nodiscard]] std::string encode() const;
  static RemainsNote decode(std::string_view bytes);
};

}  // namespace sd
