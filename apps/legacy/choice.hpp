// Chooses the copy of an object that the old cluster would have served.
//
// The complete copy with the highest version wins. A node that was down cannot win with a write that clients never
// saw: the others gave the object a higher version before they served it without that node. Copies that are older
// than their VDI belong to a deleted VDI with the same number.
//
// The winner has every acknowledged write if each epoch since the last finished recovery is covered. A write was
// acknowledged only after all acting nodes of its epoch had journaled it, so one of them is enough, provided that its
// directory is current and its journal and the object's metadata are intact.
#pragma once
#include <set>
#include <vector>

#include "apps/legacy/cluster.hpp"

namespace sd::legacy {

struct Choice {
  struct Source {
    const Store* store = nullptr;
    Copy copy;
  };
  ObjectId object = 0;
  std::vector<Source> sources;  // the winner first, if there is one
  bool has_winner = false;      // false: the object reads as zeros
  // If an epoch is not covered, one of these says why:
  std::set<NodeId> missing;  // these nodes may have a newer version
  bool damaged = false;      // a newer version may have been lost
};

Choice choose_copy(const Cluster& cluster, const Vdi& vdi, ObjectId object);

struct Blocks {
  std::uint32_t first = 0;
  std::string bytes;                   // from the first allocated block to the last
  std::bitset<object_blocks> damaged;  // in every copy; they are zeros in `bytes`
};

// The winner's contents. A block that fails its checksum is taken from any copy in which it matches.
Blocks read_blocks(const Choice& choice);

}  // namespace sd::legacy
