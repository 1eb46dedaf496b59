// An operator's declaration that nodes or drives will not return: docs/design/disasters.md. From disasters_level on.
#pragma once
#include <map>
#include <span>
#include <vector>

#include "core/cluster/records.hpp"

namespace sd::cluster {

class State;

// One absence of a drive. If the drive is taken back and fails again, `last_used` differs.
struct MissingDrive {
  static constexpr std::size_t max_of_node = 32;
  std::uint64_t id = 0;
  Incarnation last_used = 0;  // of its node
  friend bool operator==(const MissingDrive&, const MissingDrive&) = default;
  static void fields(auto& d, auto& f) { f(d.id, d.last_used); }
};
struct MissingDrives {
  std::vector<MissingDrive> drives;
  friend bool operator==(const MissingDrives&, const MissingDrives&) = default;
  static void fields(auto& m, auto& f) { f.list(m.drives, MissingDrive::max_of_node); }
};

// Peering stops waiting for what this names, and for nothing else. Fails with `stale` if one of the nodes is up.
struct DeclareLoss {
  std::vector<NodeId> nodes = {};
  std::map<NodeId, MissingDrives> drives = {};
  bool damaged = false;  // the writes that any node has lost with a damaged journal or damaged metadata
  static void fields(auto& c, auto& f) {
    f.list(c.nodes, limits::max_members);
    f.map(c.drives, limits::max_members);
    f(c.damaged);
  }
};

// Whether the node misses drives, and all of them are declared lost. It cannot tell which of them had an object.
bool are_declared_lost(const State& state, NodeId node, std::span<const MissingDrive> missing);

// The end of a log that a forced recovery has replaced.
struct LogEnd {
  // The next log's index jumps ahead, so that no version of the old one, however late it turns up, is above a new one.
  static constexpr std::uint64_t index_jump = 1U << 20;
  std::uint64_t term = 0, index = 0;
  friend auto operator<=>(const LogEnd&, const LogEnd&) = default;  // as Raft compares candidates
};

// A forced recovery.
struct Founding {
  NodeId founder = 0;
  std::vector<NodeId> survivors = {};
  std::uint64_t old_group = 0;
  LogEnd old_end = {};
  bool others_may_have_served = false;  // after this log ends
  std::vector<NodeId> needed = {};      // of those others: the voters without which they had no majority
};

}  // namespace sd::cluster
