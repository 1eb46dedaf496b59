// Which data objects of a disk its owner knows to be whole, without asking their members. It is used below
// listing_level; from there on the members list their versions (core/volume/replica_lists.hpp).
//
// When a sweep ends with all members up, every object is equal and durable on those that the ring of that time names.
// Only the owner changes that, and it notes each object that it writes, peers or repairs. All others stay whole on
// those members, through restarts and losses of power. So later sweeps need to know only that they are still there.
//
// A baseline ends with the ownership: the next owner cannot know what was under way. What a disk damages in silence it
// does not tell; that is found by the scrub, by `vdi check`, and when the object is used.
//
// States of an object: whole -> changed -> seen to (ready and idle, but not flushed) -> whole.
#pragma once
#include <bitset>
#include <map>
#include <optional>

#include "core/ring/ring.hpp"

namespace sd::replication {

class Baseline {
 public:
  // Objects are named by their index in the disk.
  void on_change(std::uint32_t index);
  void on_seen_to(std::uint32_t index);
  void on_sweep_begun();
  // That sweep has been flushed, and all members of `ring` were up. Nothing: the next one is to look at everything.
  void on_sweep_ended(std::optional<Ring> ring);

  bool has_changes() const;  // that another sweep would make whole
  // Each of `members` had its copy or strip, one of `copies`, and nothing has happened to the object since.
  bool is_whole(Oid oid, std::size_t copies, const ActingSet& members) const;

 private:
  static constexpr std::uint32_t page_objects = 512;
  static constexpr std::size_t max_pages = 32768;  // 6 MB, for 64 TB of a disk; beyond it all counts as changed
  struct Page {
    std::bitset<page_objects> changed, seen_to;
  };
  Page& page_of(std::uint32_t index);

  std::optional<Ring> ring_;
  std::map<std::uint32_t, Page> pages_;
  bool overflowed_ = false;
  std::uint64_t changes_ = 0, changes_before_sweep_ = 0, changes_swept_ = 0;
};

}  // namespace sd::replication
