// Removing a node's own objects of disks that were deleted. A deleted disk keeps its number until every member has said
// that it holds nothing of it any more.
//
// Call `tick` only as a member in this incarnation: the node's view of the cluster log then includes everything that it
// stored, so a disk that looks deleted is. The caller hands the requests to its own replica, and their answers back.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "core/base/ids.hpp"
#include "core/cluster/state.hpp"
#include "core/peer/message.hpp"

namespace sd {

class Purge {
 public:
  // The node's objects from this one on, in ascending order; at most so many.
  using Stored = std::function<std::vector<Oid>(Oid, std::size_t)>;
  // `busy`: the node still works on something that was asked of the disk before it was deleted, which may store an
  // object yet. The requests, at most `at_once` of a VDI in flight, have no id yet.
  void tick(const cluster::State& state, const Stored& stored, const std::function<bool(Vid)>& busy,
            std::vector<peer::ObjectRequest>& out);
  void on_removed(Vid vid);

  // This node holds nothing of that disk any more.
  bool done(Vid vid) const;
  // Such disks, by number, at most so many.
  std::vector<Vid> done_disks(std::size_t most) const;
  // The log index of the last tick. A VDI that was created later has only reused the number.
  std::uint64_t as_of() const { return as_of_; }

  static constexpr std::uint32_t at_once = 64;
  // A tick works on so many disks, however many the cluster has: requests wait meanwhile.
  static constexpr std::size_t disks_per_tick = 2048;

 private:
  struct Disk {
    std::optional<Oid> next;  // of the pass over its objects
    std::uint32_t under_way = 0;
    bool done = false;
  };
  void find_deleted(const cluster::State& state);

  std::map<Vid, Disk> disks_;
  std::uint64_t as_of_ = 0;
};

}  // namespace sd
