// Named groups of VDIs, and commands that change several VDIs or none. See docs/design/protection.md.
#pragma once
#include <map>
#include <string>
#include <vector>

#include "core/base/node_labels.hpp"
#include "core/cluster/objection.hpp"
#include "core/cluster/records.hpp"

namespace sd::cluster {

inline constexpr std::size_t max_groups = 1u << 13;
inline constexpr std::size_t max_group_members = 64;  // their names fit into one command twice

struct Group {
  std::string name;
  std::vector<VdiName> members = {};       // they follow renames, also into the trash and back
  std::vector<VdiName> former_names = {};  // of members that were deleted or renamed; the latest last
  static void fields(auto& g, auto& f) {
    f.text(g.name, limits::max_vdi_name);
    f.list(g.members, max_group_members);
  }
  static void tagged_fields(auto& g, auto& f) { f.at(3).list(g.former_names, max_group_members); }
};

// New writes to a VDI wait for these nodes. Each owns a VDI of the same cut, and may not have applied the cut yet.
struct Barrier {
  std::map<NodeId, std::uint64_t> nodes;  // with the log index of the cut
  static void fields(auto& b, auto& f) { f.map(b.nodes, limits::max_members); }
};

// --- Commands

struct EditGroup {
  enum class Action : std::uint8_t { create, add, remove, erase };
  Action action = Action::create;
  Group group;  // with the members to add or remove
  static void fields(auto& c, auto& f) {
    f.choice(c.action, Action::erase);
    f(c.group);
  }
};

struct SnapshotGroup {
  std::vector<DiskId> vdis;
  std::string tag;
  static void fields(auto& c, auto& f) {
    f.list(c.vdis, max_group_members);
    f.text(c.tag, limits::max_vdi_name);
  }
};

// The node has applied the log up to `index`.
struct PassBarrier {
  NodeId node = 0;
  std::uint64_t index = 0;
  static void fields(auto& c, auto& f) { f(c.node, c.index); }
};

// Rolls the VDI of each snapshot back to it.
struct RollbackGroup {
  std::vector<DiskId> snapshots;
  bool force = false;        // also if they are locked
  std::uint32_t keep_s = 0;  // how long the trash keeps the discarded states
  static void fields(auto& c, auto& f) {
    f.list(c.snapshots, max_group_members);
    f(c.force, c.keep_s);
  }
};

struct CloneGroup {
  std::vector<DiskId> snapshots;
  Group clones;           // one member for each snapshot; without a name no group is created
  std::string pool = {};  // empty: each snapshot's
  static void fields(auto& c, auto& f) {
    f.list(c.snapshots, max_group_members);
    f(c.clones);
    f.text(c.pool, max_label);
  }
};

class State;
Objection objection(const State& state, const EditGroup& edit);
Objection objection(const State& state, const SnapshotGroup& snapshot);
Objection objection(const State& state, const RollbackGroup& rollback);
Objection objection(const State& state, const CloneGroup& clone);

// Without those in the trash.
std::vector<const Vdi*> members_of(const State& state, const Group& group);
// The VDIs outside the group that have taken a former name of a member, as a restored one does.
std::vector<std::string> replacements_outside(const State& state, const Group& group);
// Whether the VDI's owner must hold its writes back.
bool waits_at_barrier(const State& state, const Vdi& vdi);
// The last cut that the node has yet to confirm; 0: none.
std::uint64_t barrier_to_pass(const State& state, NodeId node);

}  // namespace sd::cluster
