#include "core/cluster/lineage.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/cluster/name_prefix.hpp"
#include "core/cluster/vdi_name.hpp"

namespace sd::cluster {

Objection table_objection(const State& state, const TableSpace& needed) {
  if (state.vdis.size() + needed.entries > limits::max_vdis) return {Status::no_space, "the table of VDIs is full"};
  if (state.grants.size() + needed.access_lists > limits::max_disk_lists)
    return {Status::no_space, "the table of access lists is full"};
  if (state.attributes.size() + needed.attributes > limits::max_attributes)
    return {Status::no_space, "the table of attributes is full"};
  if (state.trash.items.size() + needed.trash_items > max_trash_items)
    return {Status::no_space, "the trash is full; see `dog trash purge`"};
  return {};
}

Objection level_objection(const State& state, Level level) {
  if (!state.formatted) return {Status::not_formatted, "the cluster is not formatted; run `dog cluster format`"};
  if (state.level >= level) return {};
  return {Status::not_supported,
          "this needs format level " + std::to_string(level) + ": run `dog upgrade finalize` first"};
}

Objection new_name_objection(const State& state, const std::string& name) {
  if (!valid_name(name)) return {Status::invalid, name_problem(name)};
  if (state.find(name)) return {Status::exists, "a VDI named " + in_quotes(name) + " already exists"};
  return {};
}

Objection hidden_name_objection(const std::string& name) {
  if (!name.starts_with('.')) return {};
  return {Status::invalid,
          in_quotes(name) +
              " is internal, as its name starts with a dot; for buckets and file systems use `dog catalog save`"};
}

Objection freeze_objection(const Vdi& vdi) {
  if (vdi.successor == 0) return {};
  return {Status::busy,
          "VDI " + in_quotes(vdi.name) +
              " is being converted to another redundancy or pool; wait until that has finished (`dog vdi list` "
              "shows the progress)"};
}

Objection lock_objection(const Vdi& vdi) {
  if (!vdi.lock.held()) return {};
  return {Status::locked, "VDI " + in_quotes(vdi.name) + " is attached exclusively; see `dog vdi lock list`"};
}

Objection change_objection(const State& state, const Vdi& vdi, Change change) {
  const std::string name = in_quotes(vdi.full_name());
  if (is_in_trash(vdi.name)) return {Status::read_only, name + " is in the trash; see `dog trash list`"};
  if ((change == Change::remove || change == Change::shrink) && vdi.is_protected && !SD_BUG(trash_ignores_protection))
    return {Status::read_only, name + " is protected; `dog vdi unprotect` lifts that"};
  if (Objection no = mirror_objection(state, vdi, change)) return no;
  if (vdi.read_only) return {Status::read_only, name + " is read-only; see `dog mirror list`"};
  return {};
}

Objection rollback_objection(const State& state, const Vdi& vdi, const Vdi& snapshot, bool keeps) {
  if (Objection no = change_objection(state, vdi, Change::roll_back)) return no;
  if (state.level < keeping_level || !vdi.is_protected || snapshot.size >= vdi.size || keeps) return {};
  return {Status::read_only, in_quotes(vdi.name) +
                                 " is protected, and the rollback would shrink it; pass --trash to keep its current "
                                 "state, or run `dog vdi unprotect`"};
}

Objection no_such_vdi(const std::string& name) {
  return {Status::not_found, "no VDI is named " + in_quotes(name) + "; see `dog vdi list`"};
}

Objection no_such_group(const std::string& name) {
  return {Status::not_found, "no group is named " + in_quotes(name) + "; see `dog group list`"};
}

std::vector<Vid> snapshots_of(const State& state, const std::string& name) {
  std::vector<Vid> found;
  for (const auto& [full_name, vid] : names_with_prefix(state.snapshots(), name + "@")) found.push_back(vid);
  return found;
}

Vdi& entry_named(State& state, const std::string& name) { return state.vdis.at(state.find(name)->vid); }

// The gap keeps such identities apart from the log index of any later entry of the same VDI, which DiskLookup relies
// on. It leaves them within the 40 bits of an NBD export's id.
void next_identity(State& state) {
  state.identity_offset = std::max(state.identity_offset + 1, std::uint64_t{1} << 38);
}

void discard_with_snapshots(State& state, std::uint64_t index, const std::string& name) {
  discard(state, index, entry_named(state, name));
  for (const Vid vid : snapshots_of(state, name)) discard(state, index, state.vdis.at(vid));
}

void rename_entry(State& state, Vdi& entry, const std::string& name) {
  state.lookup.remove(entry);
  entry.name = name;
  state.lookup.add(entry);
}

void rename_vdi(State& state, Vdi& vdi, const std::string& name) {
  rename_references(state, vdi.name, name);
  for (const Vid vid : snapshots_of(state, vdi.name)) rename_entry(state, state.vdis.at(vid), name);
  if (vdi.successor != 0) rename_entry(state, state.vdis.at(vdi.successor), name);
  rename_entry(state, vdi, name);
}

void rename_references(State& state, const std::string& from, const std::string& to) {
  for (auto& [name, group] : state.groups) {
    const auto at = std::ranges::find(group.members, from, &VdiName::text);
    if (at == group.members.end()) continue;
    at->text = to;
    if (to.empty() || std::ranges::count(group.members, to, &VdiName::text) > 1) group.members.erase(at);
    if (state.level >= keeping_level && !from.starts_with('.')) group.former_names.push_back({from});
    std::erase(group.former_names, VdiName{to});
    if (group.former_names.size() > max_group_members) group.former_names.erase(group.former_names.begin());
  }
  if (to.empty()) std::erase_if(state.schedules, [&](const auto& each) { return each.second.policy.vdi == from; });
  for (auto& [name, schedule] : state.schedules)
    if (schedule.policy.vdi == from) schedule.policy.vdi = to;
}

}  // namespace sd::cluster
