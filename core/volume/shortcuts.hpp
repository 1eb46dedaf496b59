// Which snapshot to read a block from, for objects that are spread over a long chain.
//
// Without this cache a read visits every ancestor that has written to the object. With it the owner asks these
// ancestors for their layers, nearest first and only as far as reads need it, and then reads each block directly.
//
// An entry of the cache is never wrong: it names a snapshot that is not deleted, and the contents of such a snapshot
// never change. Deleted snapshots lose blocks, so the search ends at the last snapshot before one.
#pragma once
#include <map>
#include <vector>

#include "core/volume/ancestors.hpp"
#include "core/volume/layer.hpp"

namespace sd::volume_detail {

class Shortcuts {
 public:
  explicit Shortcuts(Ancestors& ancestors) : ancestors_(ancestors) {}

  // True if holder() knows all blocks that the read needs from `source`: those in its range that are not `own`.
  // Otherwise on_layer() returns `id` later.
  bool resolve(std::uint64_t id, const replication::Op& read, Vid source, const Blocks& own);
  // The ancestor to read the block from, directly after resolve().
  Vid holder(std::uint32_t index, Vid source, std::uint32_t block) const;
  // Returns the operations that waited for this reply.
  std::vector<std::uint64_t> on_layer(std::uint32_t index, Status status, const Payload& payload);
  // Forgets some objects if the cache is too large.
  void trim();
  void clear();
  // Likewise, and returns the operations that waited. No reply to an earlier question may follow.
  std::vector<std::uint64_t> restart();

 private:
  struct Extent {
    std::uint16_t first = 0, end = 0;  // blocks
    Vid holder = 0;
  };
  struct Search {
    Blocks open = ~Blocks{};             // not in `extents` yet
    Vid next = 0;                        // the snapshot to ask about them
    std::vector<Extent> extents;         // sorted
    std::vector<std::uint64_t> waiting;  // not empty: `next` is being asked
  };
  using Searches = std::map<std::uint32_t, Search>;

  bool names_deleted(const Search& search, std::uint32_t first, std::uint32_t end) const;
  Searches::iterator erase(Searches::iterator at);

  Ancestors& ancestors_;
  Searches searches_;        // by data object
  std::size_t extents_ = 0;  // of all searches
  std::uint32_t trimmed_to_ = 0;
};

}  // namespace sd::volume_detail
