#include "core/cluster/mirror_cuts.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "core/cluster/lineage.hpp"
#include "core/cluster/time_text.hpp"
#include "core/cluster/vdi_name.hpp"

namespace sd::cluster {

namespace {

const Mirror* mirror_of_vdi(const State& state, const std::string& vdi) {
  for (const auto& [name, mirror] : state.mirrors.by_name)
    if (has_member(mirror, vdi)) return &mirror;
  return nullptr;
}

// A snapshot that an operator has protected becomes an ordinary one.
void drop_mirror_snapshot(State& state, std::uint64_t index, const std::string& vdi, std::uint64_t serial) {
  const Vdi* found = snapshot_in_cut(state, vdi, serial);
  if (!found) return;
  Vdi& snapshot = state.vdis.at(found->vid);
  if (!snapshot.is_protected) return discard(state, index, snapshot);
  state.lookup.remove(snapshot);
  do snapshot.tag = "mirror-" + std::to_string(serial++);
  while (state.find(snapshot.full_name()));
  state.lookup.add(snapshot);
}

bool cut_is_due(const State& state, const Mirror& mirror, const Clock& now) {
  if (mirror.role != MirrorRole::primary || mirror.paused || mirror.remote.name.empty() || next_to_send(mirror))
    return false;
  const bool wanted = mirror.cut_wanted || mirror.cuts.empty() ||
                      now.ms_since(mirror.cuts.back().at) >= std::uint64_t{mirror.policy.every_s} * 1000;
  return wanted && !cut_objection(state, mirror);
}

}  // namespace

const Mirror* find_mirror(const State& state, const std::string& name) {
  const auto at = state.mirrors.by_name.find(name);
  return at == state.mirrors.by_name.end() ? nullptr : &at->second;
}

const MirrorCut* find_cut(const Mirror& mirror, std::uint64_t serial) {
  const auto at = std::ranges::find(mirror.cuts, serial, &MirrorCut::serial);
  return at == mirror.cuts.end() ? nullptr : &*at;
}

const MirrorCut* next_to_send(const Mirror& mirror) {
  const auto at = std::ranges::find(mirror.cuts, true, &MirrorCut::unsent);
  return at == mirror.cuts.end() ? nullptr : &*at;
}

const Vdi* snapshot_in_cut(const State& state, const std::string& vdi, std::uint64_t serial) {
  return state.find(vdi + "@" + mirror_tag(serial));
}

bool has_member(const Mirror& mirror, const std::string& vdi) {
  return std::ranges::count(mirror.vdis.members, vdi, &VdiName::text) > 0;
}

Objection no_such_mirror(const std::string& name) {
  return {Status::not_found, "no mirror is named " + in_quotes(name) + "; see `dog mirror list`"};
}

Objection policy_objection(const MirrorPolicy& policy) {
  if (policy.every_s == 0 || policy.every_s > max_duration_s)
    return {Status::invalid, "the interval must be between 1s and " + duration_text(max_duration_s)};
  if (policy.max_lag_s != 0 && policy.max_lag_s < policy.every_s)
    return {Status::invalid, "the lag limit must be at least the interval, " + duration_text(policy.every_s)};
  if (policy.rate != 0 && policy.rate < min_mirror_rate)
    return {Status::invalid,
            "the rate limit must be at least " + std::to_string(min_mirror_rate) + " bytes per second"};
  return {};
}

// --- Members

Objection member_names_objection(const std::vector<VdiName>& names) {
  if (names.empty() || names.size() > max_group_members)
    return {Status::invalid, "a mirror has 1 to " + std::to_string(max_group_members) + " VDIs"};
  for (const VdiName& name : names) {
    if (!valid_name(name.text)) return {Status::invalid, "invalid VDI name: " + name_problem(name.text)};
    // Otherwise a mirror key could plant the catalog of a service.
    if (name.text.starts_with('.'))
      return {Status::invalid, in_quotes(name.text) + " cannot be mirrored: names that start with a dot are internal"};
    if (std::ranges::count(names, name) > 1)
      return {Status::invalid, "VDI " + in_quotes(name.text) + " is named twice"};
  }
  return {};
}

std::vector<VdiName> wanted_members(const State& state, const Group& vdis) {
  const auto group = state.groups.find(vdis.name);
  if (group == state.groups.end()) return vdis.members;
  std::vector<VdiName> names;
  for (const Vdi* vdi : members_of(state, group->second)) names.push_back({vdi->name});
  return names;
}

Objection members_objection(const State& state, const Mirror& mirror, const std::vector<VdiName>& names) {
  if (Objection no = member_names_objection(names)) return no;
  for (const auto& [name] : names) {
    if (has_member(mirror, name)) continue;
    if (!state.find(name)) return no_such_vdi(name);
    if (const Mirror* other = mirror_of_vdi(state, name))
      return {Status::invalid, "VDI " + in_quotes(name) + " already belongs to mirror " + in_quotes(other->name)};
  }
  return {};
}

void set_members(State& state, std::uint64_t index, Mirror& mirror, const std::vector<VdiName>& names) {
  for (const VdiName& member : mirror.vdis.members) {
    if (std::ranges::count(names, member) > 0) continue;
    for (const MirrorCut& cut : mirror.cuts) drop_mirror_snapshot(state, index, member.text, cut.serial);
    entry_named(state, member.text).read_only = false;
    supersede_cuts(mirror);
  }
  mirror.vdis.members = names;
  for (const auto& [name] : names) entry_named(state, name).read_only = mirror.role != MirrorRole::primary;
}

Objection mirror_objection(const State& state, const Vdi& vdi, Change change) {
  if (is_staging(vdi) || vdi.tag.starts_with(mirror_prefix))
    return {Status::read_only, in_quotes(vdi.full_name()) + " is in use by a mirror; see `dog mirror list`"};
  const Mirror* mirror = vdi.is_disk() ? mirror_of_vdi(state, vdi.name) : nullptr;
  if (!mirror) return {};
  const std::string text = "VDI " + in_quotes(vdi.name) + " belongs to mirror " + in_quotes(mirror->name);
  if (mirror->role != MirrorRole::primary)
    return {Status::read_only, text + " and is read-only until `dog mirror promote`"};
  if (change == Change::remove || change == Change::rename)
    return {Status::read_only, text + "; remove it from the mirror first"};
  return {};
}

// --- Cuts

Objection cut_objection(const State& state, const Mirror& mirror) {
  const std::vector<VdiName> names = wanted_members(state, mirror.vdis);
  if (Objection no = members_objection(state, mirror, names)) return no;
  for (const auto& [name] : names)
    if (Objection no = freeze_objection(*state.find(name))) return no;
  return table_objection(state, {.entries = names.size()});
}

void take_cut(State& state, std::uint64_t index, Mirror& mirror) {
  set_members(state, index, mirror, wanted_members(state, mirror.vdis));
  // The peer is most likely to have one of the oldest. If it has none that is left, it gets a full copy.
  if (mirror.cuts.size() == max_mirror_cuts) drop_cut(state, index, mirror, max_mirror_cuts / 2);
  std::vector<const Vdi*> vdis;
  vdis.reserve(mirror.vdis.members.size());
  for (const auto& [name] : mirror.vdis.members) vdis.push_back(state.find(name));
  cut_together(state, index, vdis, mirror_tag(mirror.next_serial));
  mirror.cuts.push_back({mirror.next_serial, state.clock, true, begin_verification(state, mirror)});
  mirror.next_serial += 2;
  mirror.cut_wanted = false;
}

void drop_cut(State& state, std::uint64_t index, Mirror& mirror, std::size_t position) {
  const auto cut = mirror.cuts.begin() + static_cast<std::ptrdiff_t>(position);
  for (const auto& [name] : mirror.vdis.members) drop_mirror_snapshot(state, index, name, cut->serial);
  if (mirror.current == cut->serial) mirror.current = 0;
  mirror.cuts.erase(cut);
}

void supersede_cuts(Mirror& mirror) {
  for (MirrorCut& cut : mirror.cuts)
    if (std::exchange(cut.unsent, false) && cut.verifies.is_whole()) mirror.verify_wanted = mirror.sends();
  mirror.cut_wanted = mirror.sends();
}

bool mirrors_due(const State& state, const Clock& now) {
  return !state.shut_down && std::ranges::any_of(state.mirrors.by_name,
                                                 [&](const auto& each) { return cut_is_due(state, each.second, now); });
}

void run_mirrors(State& state, std::uint64_t index) {
  // Spreads the flushes of mirrors that are due together.
  constexpr std::size_t max_cuts_per_tick = 32;
  // A VDI is frozen once per command, so after a schedule the mirror waits for the next Tick.
  const auto just_frozen = [&](const VdiName& name) { return state.find(name.text)->created_index == index; };
  std::size_t taken = 0;
  for (auto& [name, mirror] : state.mirrors.by_name) {
    if (!cut_is_due(state, mirror, state.clock) || std::ranges::any_of(wanted_members(state, mirror.vdis), just_frozen))
      continue;
    take_cut(state, index, mirror);
    if (++taken == max_cuts_per_tick) return;
  }
}

bool has_mirror_jobs(const State& state) {
  return std::ranges::any_of(state.mirrors.by_name,
                             [](const auto& each) { return each.second.sends() && !each.second.remote.name.empty(); });
}

bool mirrors_are_consistent(const State& state) {
  std::set<Vid> seen;
  const auto is_own = [&](const std::string& name, bool read_only) {
    const Vdi* vdi = state.find(name);
    return vdi && vdi->is_disk() && vdi->read_only == read_only && seen.insert(vdi->vid).second;
  };
  for (const auto& [name, mirror] : state.mirrors.by_name) {
    for (const VdiName& member : mirror.vdis.members)
      if (!is_own(member.text, mirror.role != MirrorRole::primary)) return false;
    for (std::size_t i = 0; i < mirror.transfer.manifest.vdis.size(); ++i)
      if (!is_own(mirror.transfer.staging_name(i), false)) return false;
    for (const MirrorCut& cut : mirror.cuts)
      if (cut.serial >= mirror.next_serial) return false;
    if (mirror.current != 0 && !find_cut(mirror, mirror.current)) return false;
  }
  return true;
}

}  // namespace sd::cluster
