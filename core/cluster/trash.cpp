#include "core/cluster/trash.hpp"

#include <algorithm>
#include <ranges>

#include "core/base/sim_bug.hpp"
#include "core/cluster/perform.hpp"
#include "core/cluster/target.hpp"
#include "core/cluster/time_text.hpp"

namespace sd::cluster {

namespace {

auto attribute_range(const State& state, std::uint64_t identity) {
  return std::ranges::subrange(state.attributes.lower_bound({identity, {}}),
                               state.attributes.lower_bound({identity + 1, {}}));
}

Objection retention_time_objection(std::uint32_t keep_s) {
  if (keep_s <= max_duration_s) return {};
  return {Status::invalid, "the retention time is at most " + duration_text(max_duration_s)};
}

Objection item_objection(const State& state, std::uint64_t id) {
  if (state.trash.items.contains(id)) return {};
  return {Status::not_found, "the trash has no item " + std::to_string(id) + "; see `dog trash list`"};
}

}  // namespace

// The clock may have been up to a second old when the item was made.
std::uint64_t TrashItem::remaining_ms(const Clock& now) const {
  if (SD_BUG(trash_by_wall_clock) && now.wall_s > since.wall_s + keep_s) return 0;
  const std::uint64_t keep_ms = (std::uint64_t{keep_s} + 1) * 1000;
  return keep_ms - std::min(keep_ms, now.ms_since(since));
}

Objection objection(const State& state, const SetTrashRetention& set) {
  if (Objection no = level_objection(state)) return no;
  return retention_time_objection(set.keep_s);
}

Result perform(State& state, std::uint64_t, const SetTrashRetention& set) {
  if (const Objection no = objection(state, set)) return {no.status};
  state.trash.keep_s = set.keep_s;
  return {};
}

// --- Into the trash

Objection keep_objection(const State& state, const Vdi& vdi, std::uint32_t keep_s, TableSpace& needed) {
  needed.entries += 2;
  needed.trash_items += 1;
  needed.access_lists += state.grants.count(vdi.known_as);
  needed.attributes += static_cast<std::size_t>(std::ranges::distance(attribute_range(state, vdi.known_as)));
  if (Objection no = freeze_objection(vdi)) return no;
  return retention_time_objection(keep_s);
}

TrashItem& copy_to_trash(State& state, std::uint64_t index, const std::string& name, std::uint32_t keep_s) {
  const TrashItem item{++state.trash.last_id, name, state.clock, keep_s};
  next_identity(state);
  Vdi& copy = add_clone(state, index, entry_named(state, name), item.vdi_name());
  const Vdi& original = entry_named(state, name);
  copy.read_only = true;
  copy.created_s = original.created_s;
  copy.token = original.token;
  copy.charged = original.charged;
  if (state.io_limits.contains(original.known_as)) state.io_limits[copy.known_as] = io_limits_of(state, original);
  std::map<AttributeName, AttributeValue> attributes;
  for (const auto& [attribute, value] : attribute_range(state, original.known_as))
    attributes[{copy.known_as, attribute.key}] = value;
  if (!SD_BUG(trash_drops_attributes)) state.attributes.merge(attributes);
  return state.trash.items[item.id] = item;
}

// Those of schedules always go, because nothing else would delete them.
static std::vector<Vid> snapshots_going_with(const State& state, const std::string& name, const TrashVdi& trash) {
  std::vector<Vid> going = snapshots_of(state, name);
  if (!trash.leave_snapshots || going.empty()) return going;
  std::set<std::uint64_t> cuts;
  for (const auto& [key, schedule] : state.schedules)
    if (schedule.policy.vdi == name || schedule.policy.vdi.empty())
      for (const ScheduleRun& run : schedule.runs) cuts.insert(run.id);
  std::erase_if(going,
                [&](Vid vid) { return state.find(vid)->is_protected || !cuts.contains(state.find(vid)->frozen); });
  return going;
}

static Objection removal_objection(const State& state, const TrashVdi& trash) {
  if (Objection no = level_objection(state)) return no;
  const Vdi* vdi = find_target(state, trash.vdi);
  if (vdi && vdi->is_snapshot()) return {Status::invalid, "a snapshot goes to the trash only with its VDI"};
  if (!vdi || !vdi->is_disk()) return no_such_vdi(trash.vdi.name);
  if (Objection no = change_objection(state, *vdi, Change::remove)) return no;
  for (const Vid vid : snapshots_going_with(state, vdi->name, trash))
    if (Objection no = change_objection(state, *state.find(vid), Change::remove)) return no;
  if (Objection no = lock_objection(*vdi); no && !trash.force) return no;
  if (trash.keep_s == 0) return {};
  TableSpace needed;
  if (Objection no = keep_objection(state, *vdi, trash.keep_s, needed)) return no;
  needed.access_lists = needed.attributes = 0;  // they replace the original's
  return table_objection(state, needed);
}

Objection objection(const State& state, const TrashVdi& trash) {
  if (trash.keep_s == 0) return {Status::invalid, "the retention keeps nothing"};
  return removal_objection(state, trash);
}

// Leaves the VDI itself to be discarded. Returns the name in the trash.
static std::string keep_with_snapshots(State& state, std::uint64_t index, const std::string& name,
                                       const TrashVdi& trash) {
  TrashItem& item = copy_to_trash(state, index, name, trash.keep_s);
  item.deleted = true;
  for (const Vid vid : snapshots_going_with(state, name, trash))
    rename_entry(state, state.vdis.at(vid), item.vdi_name());
  return item.vdi_name();
}

Result perform(State& state, std::uint64_t index, const TrashVdi& trash) {
  if (const Objection no = objection(state, trash)) return {no.status};
  const std::string name = find_target(state, trash.vdi)->name;
  rename_references(state, name, keep_with_snapshots(state, index, name, trash));
  discard(state, index, entry_named(state, name));
  return {};
}

Objection objection(const State& state, const ReplaceVdi& replace) {
  if (replace.old.leave_snapshots) return {Status::invalid, "a replaced VDI cannot leave its snapshots"};
  if (Objection no = removal_objection(state, replace.old)) return no;
  const Vdi* replacement = find_target(state, replace.replacement);
  if (!replacement || !replacement->is_disk()) return no_such_vdi(replace.replacement.name);
  if (replacement == find_target(state, replace.old.vdi)) return {Status::invalid, "a VDI cannot replace itself"};
  if (Objection no = rename_quota_objection(state, *replacement, find_target(state, replace.old.vdi)->name)) return no;
  return change_objection(state, *replacement, Change::rename);
}

Result perform(State& state, std::uint64_t index, const ReplaceVdi& replace) {
  if (const Objection no = objection(state, replace)) return {no.status};
  const std::string name = find_target(state, replace.old.vdi)->name;
  Vdi& replacement = *entry_of(state, replace.replacement);
  if (replace.old.keep_s != 0) keep_with_snapshots(state, index, name, replace.old);
  rename_references(state, name, replacement.name);
  discard_with_snapshots(state, index, name);
  rename_vdi(state, replacement, name);
  return {};
}

// --- Out of it

// Other than those that the item left behind.
static bool has_foreign_snapshots(const State& state, const TrashItem& item, const std::string& name) {
  std::set<Vid> own;
  if (state.level >= keeping_level && item.deleted && item.name == name)
    for (const Vdi* each = state.find(item.vdi_name()); each; each = state.find(each->parent))
      if (!state.find(item.vdi_name() + "@" + each->tag)) own.insert(each->vid);
  return std::ranges::any_of(snapshots_of(state, name), [&](Vid vid) { return !own.contains(vid); });
}

Objection objection(const State& state, const RestoreFromTrash& restore) {
  if (Objection no = item_objection(state, restore.id)) return no;
  Objection no = new_name_objection(state, restore.name.text);
  // They would pass for the restored VDI's own.
  if (!no && has_foreign_snapshots(state, state.trash.items.at(restore.id), restore.name.text))
    no = {Status::exists, "snapshots of another VDI named " + in_quotes(restore.name.text) + " exist"};
  if (no.status == Status::exists) no.text += "; choose another name with --as";
  const Vdi& vdi = *state.find(state.trash.items.at(restore.id).vdi_name());
  return no ? no : rename_quota_objection(state, vdi, restore.name.text);
}

Result perform(State& state, std::uint64_t, const RestoreFromTrash& restore) {
  if (const Objection no = objection(state, restore)) return {no.status};
  Vdi& vdi = entry_named(state, state.trash.items.at(restore.id).vdi_name());
  state.trash.items.erase(restore.id);
  resume_schedules(state, vdi.name);
  vdi.read_only = false;
  rename_vdi(state, vdi, restore.name.text);
  return {Status::ok, vdi.vid};
}

Objection objection(const State& state, const PurgeFromTrash& purge) { return item_objection(state, purge.id); }

Result perform(State& state, std::uint64_t index, const PurgeFromTrash& purge) {
  if (const Objection no = objection(state, purge)) return {no.status};
  const std::string name = state.trash.items.at(purge.id).vdi_name();
  state.trash.items.erase(purge.id);
  discard_with_snapshots(state, index, name);
  return {};
}

bool trash_due(const State& state, const Clock& now) {
  return std::ranges::any_of(state.trash.items, [&](const auto& each) { return each.second.remaining_ms(now) == 0; });
}

void expire_trash(State& state, std::uint64_t index) {
  constexpr std::size_t max_per_tick = 64;
  std::vector<std::uint64_t> expired;
  for (const auto& [id, item] : state.trash.items)
    if (item.remaining_ms(state.clock) == 0 && expired.size() < max_per_tick) expired.push_back(id);
  for (const std::uint64_t id : expired) perform(state, index, PurgeFromTrash{id});
}

bool trash_is_consistent(const State& state) {
  const auto vdis = std::ranges::count_if(state.live_disks(), [](const auto& each) { return is_in_trash(each.first); });
  return vdis == std::ssize(state.trash.items) && std::ranges::all_of(state.trash.items, [&](const auto& each) {
           return each.first <= state.trash.last_id && state.find(each.second.vdi_name());
         });
}

// --- Protection

Objection format_objection(const State& state) {
  for (const auto& [vid, vdi] : state.vdis)
    if (vdi.is_protected && (vdi.is_disk() || vdi.is_snapshot())) return change_objection(state, vdi, Change::remove);
  return {};
}

}  // namespace sd::cluster
