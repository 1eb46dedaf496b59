#include "core/cluster/groups.hpp"

#include <algorithm>
#include <set>

#include "core/base/sim_bug.hpp"
#include "core/cluster/perform.hpp"
#include "core/cluster/target.hpp"
#include "core/cluster/vdi_name.hpp"

namespace sd::cluster {

namespace {

Objection count_objection(std::size_t members) {
  if (members > 0 && members <= max_group_members) return {};
  return {Status::invalid, "a group has 1 to " + std::to_string(max_group_members) + " VDIs"};
}

Objection new_group_objection(const State& state, const std::string& name) {
  if (!valid_name(name)) return {Status::invalid, "invalid group name: " + name_problem(name)};
  if (state.groups.contains(name)) return {Status::exists, "a group named " + in_quotes(name) + " already exists"};
  if (state.groups.size() >= max_groups) return {Status::no_space, "the table of groups is full"};
  return {};
}

// All exist, are of that kind, and belong to different VDIs.
Objection selection_objection(const State& state, const std::vector<DiskId>& ids, bool (Vdi::*is_kind)() const) {
  if (Objection no = level_objection(state)) return no;
  std::set<std::string_view> seen;
  for (const DiskId& id : ids) {
    const Vdi* vdi = find_target(state, id);
    if (!vdi || !(vdi->*is_kind)() || is_in_trash(vdi->name)) return {Status::not_found, "one of the VDIs was deleted"};
    if (!seen.insert(vdi->name).second) return {Status::invalid, "VDI " + in_quotes(vdi->name) + " is named twice"};
  }
  return count_objection(ids.size());
}

Objection one_cut_objection(const State& state, const std::vector<DiskId>& snapshots) {
  if (Objection no = selection_objection(state, snapshots, &Vdi::is_snapshot)) return no;
  const Vdi& first = *find_target(state, snapshots.front());
  for (const DiskId& id : snapshots)
    if (const Vdi& other = *find_target(state, id); other.frozen != first.frozen)
      return {Status::invalid, in_quotes(first.full_name()) + " and " + in_quotes(other.full_name()) +
                                   " were not taken together; use `dog vdi` for each VDI"};
  return {};
}

}  // namespace

// --- Named groups

std::vector<const Vdi*> members_of(const State& state, const Group& group) {
  std::vector<const Vdi*> found;
  for (const VdiName& member : group.members)
    if (const Vdi* vdi = state.find(member.text); vdi && !is_in_trash(member.text)) found.push_back(vdi);
  return found;
}

std::vector<std::string> replacements_outside(const State& state, const Group& group) {
  std::vector<std::string> found;
  for (const VdiName& name : group.former_names)
    if (state.find(name.text)) found.push_back(name.text);
  return found;
}

Objection objection(const State& state, const EditGroup& edit) {
  using enum EditGroup::Action;
  if (Objection no = level_objection(state)) return no;
  const std::string& name = edit.group.name;
  std::set<std::string_view> members;
  if (edit.action == create) {
    if (Objection no = new_group_objection(state, name)) return no;
  } else if (const auto at = state.groups.find(name); at != state.groups.end()) {
    for (const VdiName& member : at->second.members) members.insert(member.text);
  } else {
    return no_such_group(name);
  }
  for (const auto& [key, mirror] : state.mirrors.by_name)
    if (mirror.vdis.name == name && mirror.role != MirrorRole::primary && edit.action != create)
      return {Status::read_only, "the group belongs to mirror " + in_quotes(key) + "; change it on the primary"};
  if (edit.action == erase) {
    for (const auto& [key, schedule] : state.schedules)
      if (schedule.policy.group == name)
        return {Status::invalid, "schedule " + in_quotes(key) + " uses the group; delete the schedule first"};
    return {};
  }
  for (const auto& [member] : edit.group.members) {
    if (!valid_name(member) || !state.find(member)) return no_such_vdi(member);
    if (Objection no = hidden_name_objection(member); no && edit.action != remove) return no;
    if (edit.action == remove && members.erase(member) == 0 &&
        std::ranges::count(state.groups.at(name).former_names, member, &VdiName::text) == 0)
      return {Status::invalid, "VDI " + in_quotes(member) + " is not in the group"};
    if (edit.action != remove && !members.insert(member).second)
      return {Status::invalid, "VDI " + in_quotes(member) + " is already in the group"};
  }
  return count_objection(members.size());
}

Result perform(State& state, std::uint64_t, const EditGroup& edit) {
  if (const Objection no = objection(state, edit)) return {no.status};
  if (edit.action == EditGroup::Action::erase) {
    state.groups.erase(edit.group.name);
    return {};
  }
  Group& group = state.groups[edit.group.name];
  group.name = edit.group.name;
  for (const VdiName& member : edit.group.members) {
    std::erase(group.former_names, member);
    if (edit.action == EditGroup::Action::remove)
      std::erase(group.members, member);
    else
      group.members.push_back(member);
  }
  return {};
}

// --- Cuts

Objection objection(const State& state, const SnapshotGroup& snapshot) {
  if (Objection no = selection_objection(state, snapshot.vdis, &Vdi::is_disk)) return no;
  if (!valid_name(snapshot.tag)) return {Status::invalid, "invalid tag: " + name_problem(snapshot.tag)};
  for (const DiskId& id : snapshot.vdis) {
    const Vdi& vdi = *find_target(state, id);
    if (const std::string name = vdi.name + "@" + snapshot.tag; state.find(name))
      return {Status::exists, "snapshot " + in_quotes(name) + " already exists"};
    if (Objection no = freeze_objection(vdi)) return no;
  }
  return table_objection(state, {.entries = snapshot.vdis.size()});
}

Result perform(State& state, std::uint64_t index, const SnapshotGroup& snapshot) {
  if (const Objection no = objection(state, snapshot)) return {no.status};
  std::vector<const Vdi*> vdis;
  vdis.reserve(snapshot.vdis.size());
  for (const DiskId& id : snapshot.vdis) vdis.push_back(find_target(state, id));
  cut_together(state, index, vdis, snapshot.tag);
  return {};
}

std::vector<DiskId> cut_together(State& state, std::uint64_t index, std::span<const Vdi* const> vdis,
                                 const std::string& tag) {
  std::vector<DiskId> snapshots;
  for (const Vdi* vdi : vdis) {
    for (const Vdi* other : vdis)
      if (other != vdi && other->owner != 0) state.barriers[vdi->known_as].nodes[other->owner] = index;
    next_identity(state);
    freeze(state, index, state.vdis.at(vdi->vid), tag);
    snapshots.push_back(vdi->disk());
  }
  return snapshots;
}

bool waits_at_barrier(const State& state, const Vdi& vdi) {
  const auto at = state.barriers.find(vdi.known_as);
  return at != state.barriers.end() && at->second.nodes.size() > at->second.nodes.count(vdi.owner) &&
         !SD_BUG(group_without_barrier);
}

std::uint64_t barrier_to_pass(const State& state, NodeId node) {
  std::uint64_t last = 0;
  for (const auto& [identity, barrier] : state.barriers)
    if (const auto at = barrier.nodes.find(node); at != barrier.nodes.end()) last = std::max(last, at->second);
  return last;
}

Result perform(State& state, std::uint64_t, const PassBarrier& pass) {
  for (auto& [identity, barrier] : state.barriers)
    std::erase_if(barrier.nodes,
                  [&](const auto& each) { return each.first == pass.node && each.second <= pass.index; });
  return {};
}

// A node that is down serves nothing until it has applied its own return, which follows the cut.
void lift_barriers(State& state) {
  for (auto& [identity, barrier] : state.barriers)
    std::erase_if(barrier.nodes, [&](const auto& each) {
      const Member* member = state.member(each.first);
      return !member || !member->up;
    });
  std::erase_if(state.barriers, [](const auto& each) { return each.second.nodes.empty(); });
}

// --- Rollback and clone

Objection objection(const State& state, const RollbackGroup& rollback) {
  if (Objection no = one_cut_objection(state, rollback.snapshots)) return no;
  TableSpace needed{.entries = rollback.snapshots.size()};
  PoolBytes growth;
  for (const DiskId& id : rollback.snapshots) {
    const std::string& name = find_target(state, id)->name;
    const Vdi* vdi = state.find(name);
    if (!vdi) return no_such_vdi(name);
    if (Objection no = rollback_objection(state, *vdi, *find_target(state, id), rollback.keep_s != 0)) return no;
    if (Objection no = lock_objection(*vdi); no && !rollback.force) return no;
    add_growth(state, *vdi, find_target(state, id)->size, growth);
    if (rollback.keep_s == 0) continue;
    if (Objection no = keep_objection(state, *vdi, rollback.keep_s, needed)) return no;
  }
  if (Objection no = quota_objection(state, growth)) return no;
  return table_objection(state, needed);
}

Result perform(State& state, std::uint64_t index, const RollbackGroup& rollback) {
  if (const Objection no = objection(state, rollback)) return {no.status};
  Result result;
  for (const DiskId& id : rollback.snapshots) {
    const Vdi& snapshot = *find_target(state, id);
    if (rollback.keep_s != 0) copy_to_trash(state, index, snapshot.name, rollback.keep_s);
    next_identity(state);
    result.vid = roll_back(state, index, entry_named(state, snapshot.name), snapshot).vid;
    if (SD_BUG(group_partial_rollback)) break;
  }
  return result;
}

Objection objection(const State& state, const CloneGroup& clone) {
  if (Objection no = one_cut_objection(state, clone.snapshots)) return no;
  const auto& names = clone.clones.members;
  if (names.size() != clone.snapshots.size()) return {Status::invalid, "each clone needs one name"};
  if (Objection no = new_group_objection(state, clone.clones.name); no && !clone.clones.name.empty()) return no;
  for (const VdiName& name : names) {
    if (Objection no = new_name_objection(state, name.text)) return no;
    if (std::ranges::count(names, name) > 1)
      return {Status::invalid, "VDI " + in_quotes(name.text) + " is named twice"};
  }
  const Pool* pool = clone.pool.empty() ? nullptr : find_pool(state, clone.pool);
  if (!clone.pool.empty() && !pool) return no_such_pool(state, clone.pool);
  TableSpace needed{.entries = names.size()};
  PoolBytes growth;
  for (std::size_t i = 0; i < names.size(); ++i) {
    const Vdi& snapshot = *find_target(state, clone.snapshots[i]);
    if (state.list_of(snapshot)) ++needed.access_lists;
    const auto stored = clone_storage(state, snapshot, pool);
    if (!stored)
      return {stored.error(), "pool " + in_quotes(clone.pool) + " has too few failure domains; see `dog pool info`"};
    growth[stored->pool] += counted_bytes(snapshot, names[i].text);
  }
  if (Objection no = quota_objection(state, growth)) return no;
  return table_objection(state, needed);
}

Result perform(State& state, std::uint64_t index, const CloneGroup& clone) {
  if (const Objection no = objection(state, clone)) return {no.status};
  const Pool* pool = clone.pool.empty() ? nullptr : find_pool(state, clone.pool);
  for (std::size_t i = 0; i < clone.snapshots.size(); ++i) {
    next_identity(state);
    add_clone(state, index, *entry_of(state, clone.snapshots[i]), clone.clones.members[i].text, pool);
  }
  if (!clone.clones.name.empty()) state.groups.emplace(clone.clones.name, clone.clones);
  return {};
}

}  // namespace sd::cluster
