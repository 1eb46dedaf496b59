// The operators' commands about mirrors.
#include "core/cluster/mirrors.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/cluster/lineage.hpp"
#include "core/cluster/mirror_cuts.hpp"
#include "core/cluster/perform.hpp"
#include "core/cluster/time_text.hpp"
#include "core/cluster/vdi_name.hpp"

namespace sd::cluster {

namespace {

bool changes_members(const SetMirror& set) {
  return set.new_id != 0 || !set.vdis.name.empty() || !set.vdis.members.empty();
}

Objection remote_objection(const MirrorRemote& remote) {
  if (!access::valid_name(remote.name))
    return {Status::invalid, "invalid name of the remote: " + std::string(access::name_rule)};
  if (remote.addresses.empty() || remote.addresses.size() > max_mirror_addresses)
    return {Status::invalid, "a remote has 1 to " + std::to_string(max_mirror_addresses) + " addresses"};
  for (const auto& [address] : remote.addresses)
    if (!valid_name(address)) return {Status::invalid, "an address of the remote is not of the form HOST:PORT"};
  return {};
}

Objection primary_objection(const Mirror& mirror) {
  if (mirror.role == MirrorRole::primary) return {};
  return {Status::invalid, "this cluster is not the primary of mirror " + in_quotes(mirror.name)};
}

Objection sending_objection(const State& state, const Mirror& mirror) {
  if (Objection no = primary_objection(mirror)) return no;
  const std::string name = "mirror " + in_quotes(mirror.name);
  if (mirror.split())
    return {Status::invalid,
            "both sides of " + name + " were promoted; run `dog mirror failback` on the side whose changes may go"};
  if (mirror.remote.name.empty())
    return {Status::invalid, name + " has no remote on this cluster; see `dog mirror set`"};
  if (mirror.paused) return {Status::invalid, name + " is paused"};
  return cut_objection(state, mirror);
}

// `verified`: the proposer has read the objects that the damage lists.
Objection promotion_objection(const Mirror& mirror, bool force, bool verified) {
  const bool is_listed = !mirror.damage.anywhere && !mirror.damage.has_index() && mirror.checking.empty();
  if (mirror.vdis.members.empty())
    return {Status::invalid, "mirror " + in_quotes(mirror.name) + " has not received a whole snapshot yet"};
  if (!force && mirror.promotable && mirror.is_damaged() && !(verified && is_listed))
    return {Status::invalid, "this cluster has lost blocks of mirror " + in_quotes(mirror.name) +
                                 " since the demotion; promote the other cluster with --force and demote it again, "
                                 "or use --force here and accept the loss"};
  if (force || mirror.promotable || mirror.role == MirrorRole::primary) return {};
  if (mirror.role == MirrorRole::demoting)
    return {Status::invalid, "the other cluster may have been promoted since the demotion; if not, use --force"};
  const MirrorCut* cut = find_cut(mirror, mirror.current);
  return {Status::invalid, "the other cluster has not handed mirror " + in_quotes(mirror.name) +
                               " over; run `dog mirror demote` there, or use --force and lose its later writes" +
                               (cut ? " (the data here are from " + time_text(cut->at.wall_s) + ")" : "")};
}

std::uint32_t discarded_keep_s(const State& state) { return std::max(state.trash.keep_s, default_trash_keep_s); }

Objection discard_objection(const State& state, const Mirror& mirror) {
  if (mirror.peer.cluster == 0)
    return {Status::invalid, "mirror " + in_quotes(mirror.name) + " has never reached the other cluster"};
  TableSpace needed{.entries = mirror.vdis.members.size()};
  PoolBytes growth;
  for (const auto& [name] : mirror.vdis.members) {
    if (Objection no = keep_objection(state, *state.find(name), discarded_keep_s(state), needed)) return no;
    if (const Vdi* snapshot = snapshot_in_cut(state, name, mirror.current))
      add_growth(state, *state.find(name), snapshot->size, growth);
  }
  if (Objection no = quota_objection(state, growth);
      no && state.level >= operations_level && !SD_BUG(failback_ignores_quota))
    return no;
  return table_objection(state, needed);
}

void begin_mirror_term(State& state, std::uint64_t index, Mirror& mirror, MirrorRole role) {
  end_transfer(state, index, mirror);
  mirror.role = role;
  mirror.term += 2;
  if (role == MirrorRole::secondary) mirror.paused = false;
  mirror.peer_heard = mirror.promotable = false;
  mirror.error.clear();
  if (role != MirrorRole::demoting) supersede_cuts(mirror);
  set_members(state, index, mirror, mirror.vdis.members);
}

// All cuts stay: the peer may have one that it has not acknowledged.
void discard_changes(State& state, std::uint64_t index, Mirror& mirror) {
  begin_mirror_term(state, index, mirror, MirrorRole::secondary);
  for (const auto& [name] : mirror.vdis.members) {
    // The guest has moved to the other cluster, so its holder here must not write again after a switch-over.
    if (const Vdi& vdi = *state.find(name); state.level >= keeping_level && !state.holders_of(vdi).current.empty())
      perform(state, index, UnlockDisk{vdi.vid, vdi.known_as, vdi.lock.since()});
    copy_to_trash(state, index, name, discarded_keep_s(state));
    next_identity(state);
    if (const Vdi* snapshot = snapshot_in_cut(state, name, mirror.current))
      roll_back(state, index, entry_named(state, name), *snapshot);
  }
}

}  // namespace

Objection objection(const State& state, const SetMirror& set) {
  if (Objection no = level_objection(state)) return no;
  const std::string& name = set.name.text;
  const Mirror* known = find_mirror(state, name);
  if (set.new_id != 0) {
    if (!valid_name(name)) return {Status::invalid, "invalid mirror name: " + name_problem(name)};
    if (known) return {Status::exists, "a mirror named " + in_quotes(name) + " already exists"};
    if (state.mirrors.by_name.size() >= max_mirrors) return {Status::no_space, "the table of mirrors is full"};
  } else if (!known) {
    return no_such_mirror(name);
  }
  if (Objection no = policy_objection(set.policy)) return no;
  if (Objection no = level_objection(state, repairs_level); no && set.verify_every_s != 0) return no;
  if (set.verify_every_s > max_verify_every_s)
    return {Status::invalid, "the period of the verification must be at most " + duration_text(max_verify_every_s)};
  if (Objection no = remote_objection(set.remote); no && (!known || set.remote != known->remote)) return no;
  if (!changes_members(set)) return {};
  const Mirror fresh;
  const Mirror& mirror = known ? *known : fresh;
  if (Objection no = primary_objection(mirror)) return no;
  if (!set.vdis.name.empty()) {
    if (!set.vdis.members.empty()) return {Status::invalid, "name either VDIs or a group"};
    if (!state.groups.contains(set.vdis.name)) return no_such_group(set.vdis.name);
  }
  return members_objection(state, mirror, wanted_members(state, set.vdis));
}

Result perform(State& state, std::uint64_t index, const SetMirror& set) {
  if (const Objection no = objection(state, set)) return {no.status};
  Mirror& mirror = state.mirrors.by_name[set.name.text];
  if (set.new_id != 0) {
    mirror.name = set.name.text;
    mirror.id = set.new_id;
    mirror.created = state.clock;
  }
  if (mirror.remote != set.remote) mirror.error.clear();
  mirror.policy = set.policy;
  mirror.remote = set.remote;
  mirror.paused = set.paused;
  if (set.verify_every_s != 0) {
    mirror.verify_at_s =
        static_cast<std::uint32_t>(std::uint64_t{mirror.verify_at_s} * set.verify_every_s / mirror.verify_period_s());
    mirror.verify_every_s = set.verify_every_s;
  }
  if (changes_members(set)) {
    mirror.vdis.name = set.vdis.name;
    set_members(state, index, mirror, wanted_members(state, set.vdis));
    mirror.cut_wanted = true;
  }
  if (set.recheck_peer) mirror.peer_heard = false;
  if (set.forget_peer) mirror.peer_key = {};
  if (set.forget_peer && mirror.role == MirrorRole::primary) {
    begin_mirror_term(state, index, mirror, MirrorRole::primary);
    mirror.peer = {};
    mirror.current = mirror.min_serial = 0;
  }
  return {};
}

Objection objection(const State& state, const ControlMirror& control) {
  using enum ControlMirror::Action;
  const Mirror* mirror = find_mirror(state, control.name.text);
  if (!mirror) return no_such_mirror(control.name.text);
  if (Objection no = level_objection(state, repairs_level); no && control.verify) return no;
  const bool primary = mirror->role == MirrorRole::primary;
  switch (control.action) {
    case sync: return sending_objection(state, *mirror);
    case promote: return promotion_objection(*mirror, control.force, control.verify);
    case demote:
      if (control.force) return mirror->sends() ? discard_objection(state, *mirror) : Objection{};
      return primary ? sending_objection(state, *mirror) : Objection{};
    case remove: break;
  }
  if (primary || control.force || mirror->vdis.members.empty()) return {};
  return {Status::invalid, primary_objection(*mirror).text + "; --force deletes it and makes its VDIs writable"};
}

Result perform(State& state, std::uint64_t index, const ControlMirror& control) {
  using enum ControlMirror::Action;
  if (const Objection no = objection(state, control)) return {no.status};
  Mirror& mirror = state.mirrors.by_name.at(control.name.text);
  if (control.verify && mirror.role == MirrorRole::primary) mirror.verify_wanted = true;
  switch (control.action) {
    case sync:
      if (control.force) supersede_cuts(mirror);
      // The error would go on advising a restart, and each one would abandon the transfer of the last.
      if (control.force && state.level >= disasters_level && !SD_BUG(restart_keeps_error)) mirror.error.clear();
      mirror.cut_wanted = true;
      break;
    case promote:
      if (mirror.role != MirrorRole::primary) begin_mirror_term(state, index, mirror, MirrorRole::primary);
      break;
    case demote:
      if (control.force && mirror.sends()) discard_changes(state, index, mirror);
      if (mirror.role != MirrorRole::primary) break;
      begin_mirror_term(state, index, mirror, MirrorRole::demoting);
      if (!SD_BUG(mirror_loses_last_writes) || !next_to_send(mirror)) take_cut(state, index, mirror);
      break;
    case remove:
      end_transfer(state, index, mirror);
      set_members(state, index, mirror, {});
      state.mirrors.by_name.erase(control.name.text);
      break;
  }
  return {};
}

}  // namespace sd::cluster
