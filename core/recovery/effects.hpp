// What the leader's recovery machines want done.
#pragma once
#include <utility>
#include <vector>

#include "core/cluster/history.hpp"
#include "core/peer/message.hpp"

namespace sd::recovery {

struct Effects {
  std::vector<std::pair<NodeId, peer::Message>> messages;  // also to this node itself
  std::vector<cluster::MarkRangesClean> marks;             // to be proposed; they are repeated until the log has them
};

struct Limits {
  std::uint32_t scan_copies = 8192;  // a range with more is divided before an owner scans it
  std::size_t periods = 16;          // a range with a longer history is recovered in full before all others
};

// A range that is not clean. `vid` is the only entry in it that can need recovery; 0: that is not known.
struct Part {
  ObjectRange range;
  Vid vid = 0;
  std::uint64_t copies = 0;  // that the nodes store, once they have said so
};

}  // namespace sd::recovery
