// Commands for snapshots, clones and what is made of them. How their data are shared: docs/design/snapshots.md.
#include <algorithm>
#include <utility>

#include "core/base/sim_bug.hpp"
#include "core/cluster/perform.hpp"
#include "core/cluster/redundancy.hpp"
#include "core/cluster/vdi_name.hpp"

namespace sd::cluster {

namespace {

// Whether it can become a snapshot now, for which so many new entries are needed.
Status freezable(const State& state, const Vdi& vdi, std::size_t entries) {
  if (vdi.successor != 0) return Status::busy;
  return state.vdis.size() + entries > limits::max_vdis ? Status::no_space : Status::ok;
}

Vdi& add_child(State& state, std::uint64_t index, const Vdi& parent, const std::string& name) {
  Vdi child;
  child.vid = free_vid(state, name);
  child.name = name;
  child.size = child.inherited = parent.size;
  child.copies = parent.copies;
  child.policy = parent.policy;
  child.pool = parent.pool;
  child.min_copies = parent.min_copies;
  child.durable_writes = parent.durable_writes;
  child.created_index = index;
  child.known_as = state.identity(index);
  child.created_s = state.clock.wall_s;
  child.parent = parent.vid;
  begin_footprint(state, child);
  state.lookup.add(child);
  const Vid vid = child.vid;
  return state.vdis.emplace(vid, std::move(child)).first->second;
}

// What is kept about a disk beside its entry goes on with the entry that is known as `to`.
void hand_on_notes(State& state, std::uint64_t from, std::uint64_t to) {
  state.keepers.erase(from);  // its writes are discarded
  if (auto list = state.grants.extract(from); !list.empty()) {
    list.key() = to;
    state.grants.insert(std::move(list));
  }
  if (auto limited = state.io_limits.extract(from)) state.io_limits[to] = limited.mapped();
  if (auto pin = state.pins.extract(from); !pin.empty()) state.pins[to] = pin.mapped();
  if (auto holders = state.holders.extract(from); !holders.empty()) {
    holders.key() = to;
    holders.mapped().connections.clear();  // they were attached to the discarded entry
    state.holders.insert(std::move(holders));
  }
  for (auto at = state.attributes.lower_bound({from, {}});
       at != state.attributes.end() && at->first.known_as == from;) {
    auto attribute = state.attributes.extract(at++);
    attribute.key().known_as = to;
    state.attributes.insert(std::move(attribute));
  }
}

}  // namespace

// The disk goes on as a new entry, which is returned, and its clients with it. Nobody ever wrote to a disk that had no
// owner.
Vdi& freeze(State& state, std::uint64_t index, Vdi& vdi, const std::string& tag) {
  state.lookup.remove(vdi);
  Vdi next = vdi;
  next.vid = free_vid(state, vdi.name);
  next.created_index = index;
  next.owner_index = vdi.owner == 0 ? 0 : index;
  if (SD_BUG(pool_lost_at_snapshot)) next.pool = default_pool;
  next.parent = vdi.vid;
  next.whole_pieces = false;
  next.inherited = vdi.size;
  vdi.frozen = index;
  if (state.level >= shards_level) vdi.frozen_from = vdi.known_as;
  vdi.known_as = state.identity(index);
  if (!SD_BUG(time_not_stamped)) vdi.created_s = state.clock.wall_s;
  vdi.is_protected = vdi.read_only = false;
  vdi.lock = {};
  vdi.tag = tag;
  vdi.hidden = tag.empty();
  vdi.sealed = vdi.owner == 0;
  state.lookup.add(vdi);
  state.lookup.add(next);
  const Vid vid = next.vid;
  return state.vdis.emplace(vid, std::move(next)).first->second;
}

std::expected<Vdi, Status> clone_storage(const State& state, const Vdi& source, const Pool* pool) {
  return pool && pool->id != source.pool ? redundancy_for(state, 0, 0, pool->id) : source;
}

Vdi& add_clone(State& state, std::uint64_t index, Vdi& source, const std::string& name, const Pool* pool) {
  const Vdi stored = *clone_storage(state, source, pool);
  // The clone inherits the access list, so that it exposes the source's data to no other client.
  const access::DiskList* list = state.list_of(source);
  if (source.is_disk()) {
    freeze(state, index, source, {});
    if (state.level >= protection_level) next_identity(state);
  }
  Vdi& clone = add_child(state, index, source, name);
  state.lookup.change(clone, [&] {
    clone.pool = stored.pool;
    clone.copies = stored.copies;
    clone.policy = stored.policy;
  });
  if (list) state.grants.emplace(clone.known_as, *list);
  if (source.hidden && source.owner == 0)
    perform(state, index, ReleaseVdi{source.disk()});  // it holds nothing to share
  return clone;
}

Vdi& roll_back(State& state, std::uint64_t index, Vdi& vdi, const Vdi& snapshot) {
  hand_on_notes(state, vdi.known_as, state.identity(index));  // who may use the disk stays so
  const Vdi& wanted = final_entry(state, vdi);
  begin_deleting(state, vdi);
  Vdi& child = add_child(state, index, snapshot, vdi.name);
  if (auto attached = state.attachments.extract(vdi.known_as)) {
    state.attachments[child.known_as] = {child.vid, std::move(attached.mapped().list)};
    ++state.attachments_version;
  }
  if (state.level >= heirs_level) {
    state.lookup.change(child, [&] {
      child.copies = wanted.copies;
      child.policy = wanted.policy;
      child.pool = wanted.pool;
      child.min_copies = wanted.min_copies;
    });
    if (vdi.lock.held() && vdi.lock.node == 0) set_lock(state, child, {0, 0, vdi.lock.attachment, index});
  }
  child.created_s = vdi.created_s;
  child.is_protected = vdi.is_protected;
  child.token = vdi.token;
  child.durable_writes = vdi.durable_writes;
  child.read_only = vdi.read_only;
  state.lookup.change(child, [&] { child.charged = vdi.charged; });
  state.barriers.erase(vdi.known_as);
  return child;
}

Result perform(State& state, std::uint64_t index, const SnapshotVdi& snapshot) {
  Vdi* vdi = entry_of(state, snapshot.disk);
  if (!vdi || !vdi->is_disk()) return {Status::not_found};
  if (!valid_name(snapshot.tag)) return {Status::invalid};
  if (const Vdi* taken = state.find(vdi->name + "@" + snapshot.tag)) return {Status::exists, taken->vid};
  if (const Status status = freezable(state, *vdi, 1); status != Status::ok) return {status};
  freeze(state, index, *vdi, snapshot.tag);
  return {Status::ok, vdi->vid};
}

Result perform(State& state, std::uint64_t, const SealVdi& seal) {
  Vdi* vdi = entry_of(state, seal.snapshot);
  if (!vdi || vdi->frozen == 0) return {Status::not_found};
  state.lookup.remove(*vdi);
  vdi->unflushed = seal.unflushed && (vdi->unflushed || !vdi->sealed);
  vdi->sealed = true;
  state.lookup.add(*vdi);
  return {};
}

Result perform(State& state, std::uint64_t index, const CloneVdi& clone, const Pool* pool) {
  Vdi* source = entry_of(state, clone.source);
  if (!source || (!source->is_disk() && !source->is_snapshot())) return {Status::not_found};
  if (!valid_name(clone.name)) return {Status::invalid};
  if (const Vdi* taken = state.find(clone.name)) return {Status::exists, taken->vid};
  if (state.list_of(*source) && state.grants.size() >= limits::max_disk_lists) return {Status::no_space};
  if (const Status status = freezable(state, *source, source->is_disk() ? 2 : 1); status != Status::ok) return {status};
  const auto stored = clone_storage(state, *source, pool);
  if (!stored) return {stored.error()};
  if (const Objection no = new_vdi_objection(state, clone.name, source->size, stored->pool)) return {no.status};
  return {Status::ok, add_clone(state, index, *source, clone.name, pool).vid};
}

Result perform(State& state, std::uint64_t index, const RollbackVdi& back) {
  Vdi* vdi = entry_of(state, back.disk);
  const Vdi* snapshot = entry_of(state, back.snapshot);
  if (!vdi || !vdi->is_disk() || !snapshot || !snapshot->is_snapshot()) return {Status::not_found};
  if (snapshot->name != vdi->name) return {Status::invalid};
  if (state.vdis.size() >= limits::max_vdis) return {Status::no_space};
  if (const Objection no = rollback_objection(state, *vdi, *snapshot, false)) return {no.status};
  if (const Objection no = growth_objection(state, *vdi, snapshot->size)) return {no.status};
  return {Status::ok, roll_back(state, index, *vdi, *snapshot).vid};
}

Result perform(State& state, std::uint64_t, const RenameVdi& rename) {
  Vdi* vdi = entry_of(state, rename.disk);
  if (!vdi || !vdi->is_disk()) return {Status::not_found};
  if (!valid_name(rename.name)) return {Status::invalid};
  if (rename.name == vdi->name) return {};
  if (const Vdi* taken = state.find(rename.name)) return {Status::exists, taken->vid};
  if (const Objection no = change_objection(state, *vdi, Change::rename)) return {no.status};
  if (const Objection no = rename_quota_objection(state, *vdi, rename.name)) return {no.status};
  // Of a disk of that name which is gone.
  for (const Vid vid : snapshots_of(state, vdi->name))
    if (const Vdi* taken = state.find(rename.name + "@" + state.find(vid)->tag)) return {Status::exists, taken->vid};
  rename_vdi(state, *vdi, rename.name);
  return {};
}

// What the disk was is hidden, and it goes on with the front of that: so what lay behind cannot be seen again.
Result perform(State& state, std::uint64_t index, const ShrinkVdi& shrink) {
  Vdi* vdi = entry_of(state, shrink.disk);
  if (!vdi || !vdi->is_disk()) return {Status::not_found};
  if (shrink.size == 0 || shrink.size % limits::sector_size != 0 || shrink.size > vdi->size) return {Status::invalid};
  if (shrink.size == vdi->size) return {};
  if (const Objection no = change_objection(state, *vdi, Change::shrink)) return {no.status};
  if (const Status status = freezable(state, *vdi, 1); status != Status::ok) return {status};
  Vdi& smaller = vdi->owner == 0 ? *vdi : freeze(state, index, *vdi, {});  // nothing was ever written to it
  state.lookup.change(smaller, [&] { smaller.size = shrink.size; });
  smaller.inherited = std::min(smaller.inherited, shrink.size);
  limit_replay_to_size(state, index, smaller);
  return {};
}

// What a child may share with it is then what the child may share with the one above.
Result perform(State& state, std::uint64_t, const ReleaseVdi& release) {
  Vdi* vdi = entry_of(state, release.snapshot);
  if (!vdi || vdi->deleting) return {Status::not_found};
  if (!vdi->hidden) return {Status::invalid};
  for (const Vid vid : state.children(vdi->vid)) {
    Vdi& child = state.vdis.at(vid);
    state.lookup.remove(child);
    child.parent = vdi->parent;
    child.inherited = std::min(child.inherited, vdi->inherited);
    child.revised_at = std::max(child.revised_at, vdi->revised_at);
    state.lookup.add(child);
  }
  begin_deleting(state, *vdi);
  return {};
}

Result perform(State& state, std::uint64_t, const UnshareVdi& unshare) {
  if (state.level < layers_level) return {Status::not_supported};
  if (unshare.to % limits::object_size != 0 || (unshare.disk.vid & DiskId::follows) != 0) return {Status::invalid};
  Vdi* vdi = entry_of(state, unshare.disk);
  if (!vdi || !vdi->is_disk() || vdi->inherited > unshare.from) return {Status::busy};
  vdi->inherited = std::min(vdi->inherited, unshare.to);
  if (vdi->inherited != 0 || vdi->parent == 0) return {};
  state.lookup.remove(*vdi);
  const Vid parent = std::exchange(vdi->parent, 0);
  // A retry of a write from before the entry existed can no longer be looked up in the ancestors.
  vdi->moved_all = std::max(vdi->moved_all, vdi->created_index);
  state.lookup.add(*vdi);
  if (Vdi& left = state.vdis.at(parent); left.hidden && state.children(parent).empty()) begin_deleting(state, left);
  return {};
}

}  // namespace sd::cluster
