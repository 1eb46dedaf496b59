// The redundancy that a VDI really has. Vdi::copies and Vdi::policy are what was requested, and hold for the objects
// that the VDI writes. Data that it shares with an ancestor keeps the ancestor's redundancy.
//
// Only a VDI's owner knows which objects are still shared. So every ancestor that was ever in use counts, even if the
// VDI has overwritten all of it.
#pragma once
#include <functional>
#include <map>
#include <optional>

#include "core/cluster/state.hpp"

namespace sd::cluster {

inline Redundancy requested_redundancy(const Vdi& vdi) { return redundancy_of(vdi.copies, vdi.policy); }

// Of the VDI and its ancestors, the redundancy that survives the fewest failures; on a tie, the nearest one's.
Redundancy effective_redundancy(const State& state, const Vdi& vdi);

// Gives an entry's effective redundancy if that is below the requested one. A finder visits each ancestor once. It is
// empty if no entry can be weak.
using WeaknessFinder = std::function<std::optional<Redundancy>(const Vdi&)>;
WeaknessFinder weakness_finder(const State& state);
// The weak VDIs and snapshots from `first` on, at most `most` of them.
std::map<Vid, Redundancy> weak_vdis(const State& state, Vid first = 0, std::size_t most = SIZE_MAX);

// The entry that is the VDI when its conversion, if any, has ended.
inline const Vdi& final_entry(const State& state, const Vdi& vdi) {
  return vdi.successor != 0 && !vdi.returning ? state.vdis.at(vdi.successor) : vdi;
}
// An entry with nothing but the pool and redundancy that the command asks for. `pool` may be null.
Vdi conversion_target(const State& state, const Vdi& vdi, const AlterVdi& alter, const Pool* pool);
// Why the VDI cannot go to the pool of that target now; nothing if it stays in its own.
Objection move_objection(const State& state, const Vdi& vdi, const Vdi& target);
inline bool is_stored_alike(const Vdi& a, const Vdi& b) {
  return a.pool == b.pool && requested_redundancy(a) == requested_redundancy(b);
}

}  // namespace sd::cluster
