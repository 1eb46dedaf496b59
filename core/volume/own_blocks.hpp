// What a disk has written itself of the pieces that its objects lack (object_map.hpp). A block that its object holds
// there is the disk's own; all others are still an ancestor's.
//
// The problem: after a snapshot every first write would have to wait until what is around it is copied. But members
// know which blocks of an object hold data. So a write of whole blocks goes to the disk's object at once, and whoever
// reads asks the members which these are, once for each object.
//
// Nothing takes a block away while its piece is missing: a trim copies what it leaves of the piece, and the index says
// then that the disk has all of it. Only a deleted snapshot loses such blocks, when no child reads them any more. When
// all members may have lost with their power what was not flushed, the owner begins anew (Volume::may_know_too_much).
// What a write that failed has left behind nobody knows: then it is asked for again.
//
// With erasure coding a rebuilt strip cannot know its holes, so the own blocks are those that are not all zeros. The
// checksums normally tell. Where they do not, the block is *unsure* until a probe has read it.
#pragma once
#include <bitset>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "core/base/limits.hpp"
#include "core/base/payload.hpp"

namespace sd::volume_detail {

class OwnBlocks {
 public:
  using Blocks = std::bitset<limits::blocks_per_object>;
  // As members answer (IoRequest::Kind::blocks).
  static Blocks decode(const Payload& map);
  static Blocks decode_unsure(const Payload& maps);  // see coded::join_maps
  static Payload encode(const Blocks& blocks, BufferPool& pool);
  static Payload all(BufferPool& pool);  // an answer that says that any block may hold data

  // Of the data object; null if it is not known. Includes the unsure blocks.
  const Blocks* find(std::uint32_t index) const;
  // The operation waits for it. True if the caller has to ask for it now.
  bool wait(std::uint32_t index, std::uint64_t operation);
  // The answer. False if it may be outdated already, and has to be asked for again.
  bool on_answer(std::uint32_t index, const Payload& map);
  // Who waited for it, when it is known or cannot be had.
  std::vector<std::uint64_t> take_waiting(std::uint32_t index);

  // These two need a map that is known.
  const Blocks& unsure(std::uint32_t index) const { return objects_.at(index).unsure; }
  std::uint32_t serial(std::uint32_t index) const { return objects_.at(index).serial; }
  // A probe for the map with that serial number has read the blocks `read`, and found `zeros` among them.
  void on_probed(std::uint32_t index, std::uint32_t serial, const Blocks& read, const Blocks& zeros);

  // A write to the disk's object was acknowledged.
  void wrote(std::uint32_t index, std::uint32_t offset, std::uint32_t length);
  // What is known of the object may be wrong.
  void forget(std::uint32_t index);
  // The first peering of a generation can drop unflushed writes, so it ends a map of an earlier one.
  void on_generation() { ++generation_; }
  void on_peered(std::uint32_t index);
  // Forgets some, if there are too many.
  void trim();
  void clear() { objects_.clear(); }

 private:
  struct Known {
    bool asking = false;
    bool outdated = false;  // asking: something has happened meanwhile
    Blocks blocks;          // asking: those that were written meanwhile
    Blocks unsure;
    std::uint32_t serial = 0, generation = 0;
    std::vector<std::uint64_t> waiting;
  };
  std::map<std::uint32_t, Known> objects_;
  std::uint32_t trimmed_to_ = 0;
  std::uint32_t serial_ = 0, generation_ = 0;
};

}  // namespace sd::volume_detail
