#include "core/cluster/ownership.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/cluster/perform.hpp"

namespace sd::cluster {

// Every change of a member's `up` or incarnation starts an epoch, and so a generation. An entry that has a successor
// keeps it until the entry is deleted.
bool may_commit(const State& state, const HandOver& command) {
  const Vdi* vdi = state.find(command.vid);
  if (!vdi || vdi->deleting || vdi->owner == 0 || vdi->owner == command.to) return false;
  if (vdi->known_as != command.known_as || vdi->successor != 0 || vdi->predecessor != 0) return false;
  const Member* target = state.member(command.to);
  return target && target->up && !target->witness && state.generation(command.vid) == command.generation;
}

bool accepts_vdis(const State& state, NodeId node) {
  const Member* member = state.member(node);
  if (!member || !member->up || member->witness || member->draining || is_in_maintenance(state, node)) return false;
  if (member->vnodes == 0) return true;
  const auto& ring = state.epochs.back().members;
  const auto at = std::ranges::lower_bound(ring, node, {}, &RingMember::id);
  return at != ring.end() && at->id == node && at->up;
}

NodeId adopter_of(const State& state, Vid vid) {
  const auto& ring = state.epochs.back().members;
  for (std::size_t i = 0; i < ring.size(); ++i)
    if (const RingMember& member = ring[(vid + i) % ring.size()]; member.up) return member.id;
  for (const auto& [id, member] : state.members)
    if (member.up && !member.witness) return id;
  return 0;
}

// A hidden entry may have the same known_as as the clone for which it was made.
const Pin* pin_of(const State& state, const Vdi& vdi) {
  const auto at = vdi.is_disk() || vdi.is_snapshot() ? state.pins.find(vdi.known_as) : state.pins.end();
  return at != state.pins.end() && state.member(at->second.node) ? &at->second : nullptr;
}

Result perform(State& state, std::uint64_t index, const HandOver& command) {
  if (state.level < owners_level) return {Status::not_supported};
  HandOver checked = command;
  if (SD_BUG(hand_over_late)) checked.generation = state.generation(command.vid);
  if (!may_commit(state, checked)) return {Status::stale};
  Vdi& vdi = state.vdis.at(command.vid);
  vdi.owner = command.to;
  state.lookup.change(vdi, [&] { vdi.owner_index = vdi.owner_since = vdi.handed_over = index; });
  return {};
}

}  // namespace sd::cluster
