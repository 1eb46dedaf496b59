#include "core/cluster/registrations.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/cluster/perform.hpp"
#include "core/cluster/target.hpp"

namespace sd::cluster {

namespace {

Objection registry_objection(const State& state, const DiskId& id) {
  if (Objection no = level_objection(state, registrations_level)) return no;
  const Vdi* vdi = find_target(state, id);
  return vdi && vdi->is_disk() ? Objection{} : no_such_vdi(id.name);
}

Objection lock_has_changed() { return {Status::stale, "the lock has changed meanwhile; retry"}; }

}  // namespace

bool needs_registration(std::string_view holder) {
  const std::size_t mark = holder.find('~');
  return mark != holder.npos && holder.size() <= max_holder_name && valid_holder_name(holder.substr(0, mark)) &&
         valid_holder_name(holder.substr(mark + 1));
}

Objection objection(const State& state, const RegisterHolder& add) {
  if (Objection no = registry_objection(state, add.vdi)) return no;
  const std::string &holder = add.registration.holder, &group = add.registration.group;
  if (!needs_registration(holder) || (!group.empty() && !valid_holder_name(group)))
    return {Status::invalid, "a registered holder is named MANAGER~HOST; " + std::string(holder_name_rule)};
  const Vdi& vdi = *find_target(state, add.vdi);
  const Holders& holders = state.holders_of(vdi);
  if (const Registration* same = holders.registration(holder)) {
    if (same->group == group) return {};
    return {Status::exists, "holder " + in_quotes(holder) + " is already registered with another access mode"};
  }
  // A rollback resets the index of a free lock.
  if (std::max(vdi.lock.index, vdi.created_index) > add.seen && !SD_BUG(register_after_unregister))
    return lock_has_changed();
  if (!vdi.lock.held()) return {};
  if (holders.current.empty()) return lock_objection(vdi);
  if (holders.registered.empty() || group.empty() || holders.registered.front().group != group)
    return {Status::locked, "VDI " + in_quotes(vdi.name) + " is held by " + in_quotes(holders.current) +
                                "; detach it there first, or see `dog vdi lock show`"};
  if (holders.registered.size() < max_registrations) return {};
  return {Status::no_space, "at most " + std::to_string(max_registrations) + " holders can share a VDI"};
}

Result perform(State& state, std::uint64_t index, const RegisterHolder& add) {
  if (const Objection no = objection(state, add)) return {no.status};
  Vdi& vdi = *entry_of(state, add.vdi);
  if (!vdi.lock.held()) give_to_holder(state, index, vdi, add.registration.holder);
  auto& registered = state.holders.at(vdi.known_as).registered;
  const auto same = std::ranges::find(registered, add.registration.holder, &Registration::holder);
  if (same == registered.end())
    registered.push_back({add.registration.holder, add.registration.group, index, index});
  else
    same->renewed = index;
  return {};
}

Objection objection(const State& state, const UnregisterHolder& remove) {
  if (Objection no = registry_objection(state, remove.vdi)) return no;
  const Registration* found = state.holders_of(*find_target(state, remove.vdi)).registration(remove.holder);
  return found && found->renewed > remove.seen ? lock_has_changed() : Objection{};
}

Result perform(State& state, std::uint64_t index, const UnregisterHolder& remove) {
  if (const Objection no = objection(state, remove)) return {no.status};
  Vdi& vdi = *entry_of(state, remove.vdi);
  // Another kind of lock keeps registrations out, and its end raises the index.
  if (vdi.lock.held() && state.holders_of(vdi).registered.empty()) return {};
  Holders& holders = state.holders[vdi.known_as];
  const bool fences =
      std::erase_if(holders.registered, [&](const Registration& each) { return each.holder == remove.holder; }) > 0;
  std::erase_if(holders.connections,
                [&](const HolderConnection& each) { return !holders.registration(each.registration); });
  if (fences) cancel_replay_of_fenced(state, index, vdi);
  if (holders.registered.empty()) {
    release_lock(state, index, vdi);
    return {};
  }
  holders.current = holders.registered.front().holder;
  if (!SD_BUG(unregister_without_barrier)) raise_lock_index(index, vdi.lock);
  return {};
}

}  // namespace sd::cluster
