// Commands for one disk.
#include <utility>

#include "core/base/sim_bug.hpp"
#include "core/cluster/perform.hpp"
#include "core/cluster/redundancy.hpp"
#include "core/cluster/target.hpp"
#include "core/cluster/vdi_name.hpp"

namespace sd::cluster {

namespace {

bool size_is_valid(std::uint64_t size) {
  return size > 0 && size <= limits::max_vdi_size && size % limits::sector_size == 0;
}

// What is kept about a disk beside its entry.
void forget_notes(State& state, std::uint64_t known_as) {
  state.grants.erase(known_as);
  state.holders.erase(known_as);
  state.barriers.erase(known_as);
  state.io_limits.erase(known_as);
  state.keepers.erase(known_as);
  state.attributes.erase(state.attributes.lower_bound({known_as, {}}),
                         state.attributes.lower_bound({known_as + 1, {}}));
}

}  // namespace

Vdi* entry_of(State& state, const DiskId& disk) {
  const Vdi* found = find_target(state, disk);
  return found ? &state.vdis.at(found->vid) : nullptr;
}

Vid free_vid(const State& state, const std::string& name) {
  Vid vid = first_vid_for(name);
  while (state.vdis.contains(vid)) vid = vid == max_vid ? 1 : vid + 1;
  return vid;
}

void begin_deleting(State& state, Vdi& vdi) {
  state.lookup.remove(vdi);
  vdi.deleting = true;
  vdi.predecessor = 0;
  vdi.returning = false;
  state.lookup.add(vdi);
  if (const auto successor = state.vdis.find(std::exchange(vdi.successor, 0)); successor != state.vdis.end())
    begin_deleting(state, successor->second);
  for (const Vdi* each = state.find(vdi.parent); each && each->hidden; each = state.find(each->parent))
    state.heir_deletions.note(each->vid, state.applied);
  // Hidden ones that were there for this one alone.
  for (Vid parent = vdi.parent; parent != 0;) {
    Vdi& next = state.vdis.at(parent);
    if (!next.hidden || next.deleting || !state.children(parent).empty()) return;
    state.lookup.change(next, [&] { next.deleting = true; });
    parent = next.parent;
  }
}

Result perform(State& state, std::uint64_t index, const CreateVdi& create, const Pool* pool) {
  if (!state.formatted) return {Status::not_formatted};
  if (!valid_name(create.name) || !size_is_valid(create.size)) return {Status::invalid};
  if (const Vdi* existing = state.find(create.name)) return {Status::exists, existing->vid};
  if (state.vdis.size() >= limits::max_vdis) return {Status::no_space};
  const auto made = redundancy_for(state, create.copies, create.policy, pool ? pool->id : default_pool);
  if (!made) return {made.error()};
  Vdi vdi = *made;
  vdi.vid = free_vid(state, create.name);
  vdi.name = create.name;
  vdi.size = create.size;
  if (const Objection no = new_vdi_objection(state, vdi.name, vdi.size, vdi.pool)) return {no.status};
  vdi.created_index = index;
  vdi.known_as = state.identity(index);
  vdi.created_s = state.clock.wall_s;
  begin_footprint(state, vdi);
  const Vid vid = vdi.vid;
  state.lookup.add(vdi);
  state.vdis.emplace(vid, std::move(vdi));
  return {Status::ok, vid};
}

// A snapshot stays for as long as it has children, without its name.
void discard(State& state, std::uint64_t index, Vdi& vdi) {
  if (vdi.is_disk()) {
    forget_notes(state, vdi.known_as);
    rename_references(state, vdi.name, {});
  }
  state.pins.erase(vdi.known_as);
  state.attachments_version += state.attachments.erase(vdi.known_as);
  if (state.children(vdi.vid).empty()) return begin_deleting(state, vdi);
  state.lookup.remove(vdi);
  vdi.hidden = true;
  vdi.tag.clear();
  state.lookup.add(vdi);
  if (vdi.owner == 0) perform(state, index, ReleaseVdi{vdi.disk()});  // nothing was ever written to it
}

Result perform(State& state, std::uint64_t index, const DeleteVdi& del) {
  Vdi* vdi = entry_of(state, del.disk);
  if (!vdi || (!vdi->is_disk() && !vdi->is_snapshot())) return {Status::not_found};
  if (const Objection no = change_objection(state, *vdi, Change::remove)) return {no.status};
  discard(state, index, *vdi);
  return {};
}

Result perform(State& state, std::uint64_t, const PurgeVdi& purge) {
  const Vdi* vdi = entry_of(state, purge.disk);
  if (!vdi) return {Status::not_found};
  if (!vdi->deleting) return {Status::invalid};
  state.lookup.remove(*vdi);
  state.losses.erase(vdi->vid);
  state.heir_deletions.forget(vdi->vid);
  state.vdis.erase(vdi->vid);
  return {};
}

Result perform(State& state, std::uint64_t, const ResizeVdi& resize) {
  Vdi* vdi = entry_of(state, resize.disk);
  if (!vdi || !vdi->is_disk()) return {Status::not_found};
  if (!size_is_valid(resize.size) || resize.size < vdi->size) return {Status::invalid};
  if (const Objection no = change_objection(state, *vdi, Change::grow)) return {no.status};
  if (const Objection no = growth_objection(state, *vdi, resize.size)) return {no.status};
  state.lookup.change(*vdi, [&] { vdi->size = resize.size; });
  if (vdi->successor != 0) state.vdis.at(vdi->successor).size = resize.size;
  return {};
}

Result perform(State& state, std::uint64_t index, const TakeOwnership& take) {
  const auto found = state.vdis.find(take.vid);
  if (found == state.vdis.end()) return {Status::not_found};
  Vdi& vdi = found->second;
  if (vdi.predecessor != 0) return {Status::invalid};  // its disk has the owner
  if (!state.is_up(take.node, take.incarnation)) return {Status::stale};
  if (vdi.owner == take.node) return {};
  if (vdi.owner_index != take.expected_owner_index) return {Status::stale};
  // An owner that is up keeps the VDI until it proposes HandOver or Evacuate; others forward to it.
  if (const Member* owner = state.member(vdi.owner); owner && owner->up) return {Status::exists};
  vdi.owner = take.node;
  vdi.owner_index = vdi.owner_since = index;
  if (vdi.successor != 0) {
    Vdi& successor = state.vdis.at(vdi.successor);
    successor.owner = take.node;
    successor.owner_index = successor.owner_since = index;
  }
  return {};
}

// --- Another redundancy or pool

static Result cancel_conversion(State& state, std::uint64_t index, Vdi& vdi) {
  if (state.level < cancel_level) return {Status::not_supported};
  if (vdi.successor == 0) return {Status::invalid};
  if (std::exchange(vdi.returning, true)) return {};
  if (SD_BUG(cancel_drops_moved)) vdi.moved = 0;
  vdi.most_moved = vdi.moved;
  vdi.cancelled = state.vdis.at(vdi.successor).moved_all = index;
  return {};
}

static Result move_back(State& state, std::uint64_t index, Vdi& vdi, const MoveOn& move) {
  if (move.from != vdi.moved || move.to > move.from) return {Status::stale};
  Vdi& successor = state.vdis.at(vdi.successor);
  if (move.to < move.from) successor.moved_all = index;
  vdi.moved = move.to;
  if (!move.finish || vdi.moved > 0) return {};
  if (std::exchange(vdi.most_moved, 0) > 0) vdi.moved_all = successor.moved_all;
  vdi.returning = false;
  vdi.successor = 0;
  state.lookup.converting.erase(vdi.vid);
  begin_deleting(state, successor);
  return {Status::ok, successor.vid};
}

Result perform(State& state, std::uint64_t index, const AlterVdi& alter, const Pool* pool) {
  Vdi* vdi = entry_of(state, alter.disk);
  if (!vdi || !vdi->is_disk()) return {Status::not_found};
  if (alter.cancel) return cancel_conversion(state, index, *vdi);
  if (alter.copies == 0 && alter.policy == 0 && !pool) return {Status::invalid};
  if (vdi->returning) return {Status::busy};
  const Vdi wanted = conversion_target(state, *vdi, alter, pool);
  auto successor = redundancy_for(state, wanted.copies, wanted.policy, wanted.pool);
  if (!successor) return {successor.error()};
  if (vdi->successor != 0)
    return {is_stored_alike(*successor, state.vdis.at(vdi->successor)) ? Status::ok : Status::busy};
  if (const Objection no = move_objection(state, *vdi, wanted)) return {no.status};
  // The successor shares nothing, so a conversion also raises the data that the VDI shares.
  const bool shares_weaker =
      state.level >= shared_redundancy_level && effective_redundancy(state, *vdi) != requested_redundancy(*vdi);
  if (is_stored_alike(*successor, *vdi) && !shares_weaker && !(pool && shared_pool(state, *vdi))) return {};
  if (SD_BUG(pool_move_stays)) successor->pool = vdi->pool;
  // Never owned: never written. But it may share something.
  if (vdi->owner == 0 && (vdi->parent == 0 || state.level < heirs_level)) {
    state.lookup.change(*vdi, [&] {
      vdi->copies = successor->copies;
      vdi->policy = successor->policy;
      vdi->pool = successor->pool;
    });
    return {};
  }
  if (state.vdis.size() >= limits::max_vdis) return {Status::no_space};
  successor->vid = free_vid(state, vdi->name);
  successor->name = vdi->name;
  successor->size = vdi->size;
  successor->min_copies = vdi->min_copies;
  successor->durable_writes = vdi->durable_writes;
  successor->created_index = index;
  successor->known_as = vdi->known_as;
  successor->predecessor = vdi->vid;
  successor->owner = vdi->owner;
  successor->owner_index = index;
  successor->owner_since = vdi->owner_since;
  vdi->successor = successor->vid;
  vdi->moved = 0;
  state.lookup.converting.insert(vdi->vid);
  state.lookup.add(*successor);
  state.vdis.emplace(successor->vid, std::move(*successor));
  return {};
}

// What an owner says that has restarted since, or was another, or held the writes in an earlier generation, is not true
// any more.
Result perform(State& state, std::uint64_t index, const MoveOn& move) {
  Vdi* vdi = entry_of(state, move.disk);
  if (!vdi || !vdi->is_disk() || vdi->successor == 0) return {Status::not_found};
  if (move.generation != state.generation(vdi->vid) && !SD_BUG(move_in_any_generation)) return {Status::stale};
  if (move.cancelled != vdi->cancelled && !SD_BUG(move_across_cancel)) return {Status::stale};
  if (vdi->returning) return move_back(state, index, *vdi, move);
  if (move.from != vdi->moved || move.to < move.from || move.to > vdi->objects()) return {Status::stale};
  Vdi& successor = state.vdis.at(vdi->successor);
  if (move.to > move.from) successor.moved_all = index;
  vdi->moved = move.to;
  if (!move.finish || vdi->moved < vdi->objects()) return {};
  const Vid vid = vdi->vid;
  successor.predecessor = 0;
  vdi->successor = 0;
  begin_deleting(state, *vdi);
  successor.lock = vdi->lock;
  successor.created_s = vdi->created_s;
  successor.is_protected = vdi->is_protected;
  successor.read_only = vdi->read_only;
  successor.token = vdi->token;
  successor.charged = vdi->charged;
  state.lookup.add(successor);
  return {Status::ok, vid};
}

// --- Notes about disks

Result perform(State& state, std::uint64_t index, const SetGrant& command) {
  const Vdi* vdi = entry_of(state, command.disk);
  if (!vdi || !vdi->is_disk()) return {Status::not_found};
  const access::Grant& grant = command.grant;
  if (grant.client.empty()) {
    state.grants.erase(vdi->known_as);
  } else {
    if (!access::valid_name(grant.client)) return {Status::invalid};
    const auto found = state.grants.find(vdi->known_as);
    const bool known = found != state.grants.end() && found->second.of(grant.client) != access::Use::none;
    if (found == state.grants.end() ? state.grants.size() >= limits::max_disk_lists
                                    : !known && found->second.grants.size() >= limits::max_grants)
      return {Status::no_space};
    state.grants[vdi->known_as].set(grant.client, grant.use);
  }
  state.access_index = index;
  return {};
}

Result perform(State& state, std::uint64_t, const SetAttribute& set) {
  const Vdi* vdi = entry_of(state, set.disk);
  if (!vdi || !vdi->is_disk()) return {Status::not_found};
  const AttributeName name{vdi->known_as, set.key};
  if (set.remove) return {state.attributes.erase(name) > 0 ? Status::ok : Status::not_found};
  if (set.key.empty() || set.key.size() > limits::max_attribute_key || set.value.size() > limits::max_attribute_value)
    return {Status::invalid};
  if (state.attributes.size() >= limits::max_attributes && !state.attributes.contains(name)) return {Status::no_space};
  if (set.fresh && state.attributes.contains(name)) return {Status::exists};
  state.attributes[name].text = set.value;
  return {};
}

}  // namespace sd::cluster
