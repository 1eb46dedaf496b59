// A transfer at the secondary: its staging VDIs, and the switch to the new cut.
#include <algorithm>
#include <ranges>
#include <utility>

#include "core/base/sim_bug.hpp"
#include "core/cluster/degradation.hpp"
#include "core/cluster/mirror_cuts.hpp"
#include "core/cluster/perform.hpp"
#include "core/cluster/redundancy.hpp"
#include "core/cluster/vdi_name.hpp"

namespace sd::cluster {

namespace {

std::vector<VdiName> names_in(const MirrorManifest& manifest) {
  std::vector<VdiName> names;
  names.reserve(manifest.vdis.size());
  for (const MirroredVdi& vdi : manifest.vdis) names.push_back({vdi.name});
  return names;
}

bool is_valid_description(const MirroredVdi& vdi) {
  return vdi.size > 0 && vdi.size <= limits::max_vdi_size && vdi.size % limits::sector_size == 0 &&
         std::ranges::all_of(vdi.acl.grants, access::valid_name, &access::Grant::client) &&
         std::ranges::is_sorted(vdi.acl.grants, {}, &access::Grant::client) &&
         std::ranges::none_of(vdi.attributes, [](const auto& each) { return each.first.text.empty(); });
}

Objection manifest_objection(const Mirror& mirror, const MirrorManifest& manifest) {
  constexpr std::uint64_t max_serial = std::uint64_t{1} << 62;
  if (manifest.serial == 0 || manifest.serial > max_serial || manifest.serial % 2 == mirror.next_serial % 2 ||
      manifest.taken_s > max_wall_s || (!manifest.group.text.empty() && !valid_name(manifest.group.text)) ||
      !std::ranges::all_of(manifest.vdis, is_valid_description))
    return {Status::invalid, "the description of the snapshot is invalid"};
  return member_names_objection(names_in(manifest));
}

// A copy keeps its pool and redundancy. A new one gets the original's where the target has them, or else the defaults.
std::expected<Vdi, Status> redundancy_of_copy(const State& state, const MirroredVdi& original) {
  const Vdi* copy = state.find(original.name);
  if (copy) copy = &final_entry(state, *copy);
  const Pool* named = find_pool(state, original.pool.text);
  const PoolId pool = copy ? copy->pool : named ? named->id : default_pool;
  const auto wanted = copy ? redundancy_for(state, copy->copies, copy->policy, pool)
                           : redundancy_for(state, original.copies, original.policy, pool);
  return wanted ? wanted : redundancy_for(state, 0, 0, pool);
}

auto attributes_of_copy(const State& state, const Vdi& vdi) {
  return std::ranges::subrange(state.attributes.lower_bound({vdi.known_as, {}}),
                               state.attributes.lower_bound({vdi.known_as + 1, {}}));
}

bool resumes_transfer(const MirrorManifest& next, const MirrorManifest& begun) {
  const auto fits = [](const MirroredVdi& a, const MirroredVdi& b) {
    return a.name == b.name && a.size == b.size && (a.incremental || !b.incremental);
  };
  return next.serial == begun.serial && next.base == begun.base && std::ranges::equal(next.vdis, begun.vdis, fits);
}

// Staging VDIs do not count against a quota, so only the growth of the copies must fit.
Objection copies_quota_objection(const State& state, const MirrorTransfer& transfer, const MirrorManifest& manifest) {
  const bool staged = resumes_transfer(manifest, transfer.manifest);
  PoolBytes needed;
  for (std::size_t i = 0; i < manifest.vdis.size(); ++i) {
    const MirroredVdi& vdi = manifest.vdis[i];
    if (const Vdi* copy = state.find(vdi.name))
      add_growth(state, *copy, vdi.size, needed);
    else
      needed[staged ? state.find(transfer.staging_name(i))->pool : redundancy_of_copy(state, vdi)->pool] += vdi.size;
  }
  return quota_objection(state, needed);
}

std::uint32_t replaced_keep_s(const State& state) { return std::max(state.trash.keep_s, default_trash_keep_s); }

// What the switch would cost this copy.
Objection loss_objection(const State& state, const Vdi& copy, const MirroredVdi& original, const MirrorManifest& cut,
                         TableSpace& needed) {
  if (state.level < keeping_level) return {};
  if (copy.is_protected && original.size < copy.size)
    return {Status::read_only, "the transfer would shrink VDI " + in_quotes(copy.name) +
                                   ", which is protected on the target; `dog vdi unprotect` there lifts that"};
  if (original.incremental && snapshot_in_cut(state, copy.name, cut.base)) return {};
  return keep_objection(state, copy, replaced_keep_s(state), needed);
}

// The peer gives up its role when the final cut is confirmed.
Objection unreachable_objection(const State& state, const MirrorTransfer& transfer) {
  if (state.level < repairs_level || !transfer.manifest.is_final) return {};
  const ShortfallFinder finder = shortfall_finder(state, Horizon::after_recovery);
  for (std::size_t i = 0; finder && i < transfer.manifest.vdis.size(); ++i)
    if (const auto has = finder(*state.find(transfer.staging_name(i))); has && has->available < has->wanted.data)
      return {Status::not_enough_nodes, "nodes of the target are down, so its copy of VDI " +
                                            in_quotes(transfer.manifest.vdis[i].name) + " may be unreadable"};
  return {};
}

// Checked before the first byte is sent, and again at the switch.
Objection switch_objection(const State& state, const Mirror& mirror, const MirrorManifest& manifest) {
  TableSpace needed{.entries = 2 * manifest.vdis.size()};
  for (const MirroredVdi& vdi : manifest.vdis) {
    const Vdi* copy = state.find(vdi.name);
    if (copy && !has_member(mirror, vdi.name))
      return {Status::exists,
              "a VDI named " + in_quotes(vdi.name) + " already exists on the target; rename or delete it"};
    if (!redundancy_of_copy(state, vdi))
      return {Status::not_enough_nodes, "the target has too few failure domains for VDI " + in_quotes(vdi.name)};
    if (Objection no = copy ? loss_objection(state, *copy, vdi, manifest, needed) : Objection{}) return no;
    const auto replaced = static_cast<std::size_t>(copy ? std::ranges::distance(attributes_of_copy(state, *copy)) : 0);
    needed.attributes += vdi.attributes.size() - std::min(vdi.attributes.size(), replaced);
    if (!copy && vdi.has_acl) ++needed.access_lists;
  }
  if (Objection no = copies_quota_objection(state, mirror.transfer, manifest)) return no;
  return table_objection(state, needed);
}

bool was_converted_since(const State& state, const Vdi& copy, const Vdi& base) {
  return &final_entry(state, copy) != &copy || !is_stored_alike(copy, base) ||
         shared_pool(state, copy) != shared_pool(state, base) ||
         effective_redundancy(state, copy) != effective_redundancy(state, base);
}

Objection staging_objection(const State& state, const MirrorTransfer& transfer) {
  for (std::size_t i = 0; i < transfer.manifest.vdis.size(); ++i)
    if (freeze_objection(*state.find(transfer.staging_name(i))))
      return {Status::busy, "the target is converting VDI " + in_quotes(transfer.manifest.vdis[i].name) +
                                " to another redundancy or pool"};
  return {};
}

void add_staging_vdi(State& state, Mirror& mirror, std::size_t position) {
  MirrorTransfer& transfer = mirror.transfer;
  MirroredVdi& original = transfer.manifest.vdis[position];
  if (mirror.checking.covers({{original.name}, MirrorDamage::index})) original.incremental = false;
  const Vdi* base = original.incremental ? snapshot_in_cut(state, original.name, transfer.manifest.base) : nullptr;
  original.incremental = base != nullptr;
  next_identity(state);
  Vdi vdi = *redundancy_of_copy(state, original);
  vdi.name = transfer.staging_name(position);
  vdi.vid = free_vid(state, vdi.name);
  vdi.size = original.size;
  vdi.created_index = transfer.index;
  vdi.known_as = state.identity(transfer.index);
  if (const Vdi* copy = state.find(original.name)) {
    vdi.min_copies = copy->min_copies;
    vdi.durable_writes = copy->durable_writes;
  }
  if (base) {
    vdi.parent = base->vid;
    vdi.inherited = std::min(base->size, vdi.size);
  }
  // The base is a snapshot, so it lacks a later conversion of the copy. The switch must not undo that.
  const AlterVdi conversion{vdi.disk(), vdi.copies, vdi.policy};
  const Pool& pool = state.pools.at(vdi.pool);
  const bool converts = base && was_converted_since(state, *state.find(original.name), *base);
  if (converts) std::tie(vdi.copies, vdi.policy, vdi.pool) = std::tuple(base->copies, base->policy, base->pool);
  state.lookup.add(vdi);
  state.vdis.emplace(vdi.vid, vdi);
  if (converts) perform(state, transfer.index, conversion, &pool);
}

// The staging VDI becomes a snapshot of the copy, and the copy is rolled back to it.
void switch_copy(State& state, std::uint64_t index, const MirrorTransfer& transfer, std::size_t position) {
  const MirroredVdi& original = transfer.manifest.vdis[position];
  // Without a common base, the name may have passed to an unrelated VDI.
  if (const Vdi* old = state.find(original.name); old && !original.incremental) {
    const std::uint32_t keep_s = replaced_keep_s(state);
    TableSpace needed{.entries = 2 * max_group_members};
    for (const MirroredVdi& each : transfer.manifest.vdis) {
      needed.attributes += each.attributes.size();
      needed.access_lists += each.has_acl ? 1 : 0;
    }
    if (!keep_objection(state, *old, keep_s, needed) && !table_objection(state, needed))
      copy_to_trash(state, index, original.name, keep_s);
  }
  Vdi& snapshot = entry_named(state, transfer.staging_name(position));
  next_identity(state);
  freeze(state, index, snapshot, mirror_tag(transfer.manifest.serial));
  rename_entry(state, snapshot, original.name);
  snapshot.created_s = transfer.manifest.taken_s;
  next_identity(state);
  const bool is_new = !state.find(original.name);
  const Vdi& copy = is_new ? add_clone(state, index, snapshot, original.name)
                           : roll_back(state, index, entry_named(state, original.name), snapshot);
  // Each cluster has its own client keys, so its operator maintains the list from here on.
  if (is_new && original.has_acl) state.grants[copy.known_as] = original.acl;
  const auto replaced = attributes_of_copy(state, copy);
  state.attributes.erase(replaced.begin(), replaced.end());
  for (const auto& [key, value] : original.attributes) state.attributes[{copy.known_as, key.text}] = value;
}

// A group of that name that is not the mirror's own is left alone.
void copy_mirrored_group(State& state, Mirror& mirror, const std::string& name) {
  // The peer may have been unable to create the group.
  if (name.empty() && wanted_members(state, mirror.vdis) == mirror.vdis.members) return;
  const bool usable = state.groups.contains(name) ? name == mirror.vdis.name : state.groups.size() < max_groups;
  mirror.vdis.name = usable ? name : std::string();
  if (!mirror.vdis.name.empty()) state.groups[name] = mirror.vdis;
}

void switch_to_cut(State& state, std::uint64_t index, Mirror& mirror) {
  const MirrorTransfer& transfer = mirror.transfer;
  const MirrorManifest& manifest = transfer.manifest;
  // The peer cannot have removed a member that it never had. After a failback this is its only copy.
  std::vector<VdiName> shared = mirror.vdis.members;
  if (state.level >= keeping_level && !SD_BUG(mirror_trashes_unsent))
    std::erase_if(shared, [&](const VdiName& name) { return !snapshot_in_cut(state, name.text, manifest.base); });
  for (std::size_t i = 0; i < manifest.vdis.size(); ++i) switch_copy(state, index, transfer, i);
  while (!mirror.cuts.empty()) drop_cut(state, index, mirror, 0);
  set_members(state, index, mirror, names_in(manifest));
  // If the trash refuses a former member, it stays as an ordinary VDI.
  for (const auto& [name] : shared)
    if (!has_member(mirror, name))
      perform(state, index, TrashVdi{state.find(name)->disk(), false, replaced_keep_s(state)});
  copy_mirrored_group(state, mirror, manifest.group.text);

  mirror.cuts.push_back({manifest.serial, {manifest.taken_s, transfer.since.uptime_ms}});
  mirror.current = manifest.serial;
  mirror.min_serial = manifest.serial + 1;
  mirror.next_serial = std::max(mirror.next_serial, manifest.serial + 1);
  mirror.last = transfer.progress;
  ++mirror.transfers;
  mirror.promotable = manifest.is_final && manifest.term == mirror.peer.term;
  // The peer's demotion is complete, so its views of that term are outdated.
  if (mirror.promotable) ++mirror.peer.term;
  end_transfer(state, index, mirror);
}

}  // namespace

std::uint64_t MirrorManifest::objects() const {
  std::uint64_t sum = 0;
  for (const MirroredVdi& vdi : vdis) sum += vdi.objects();
  return sum;
}

// A conversion pauses by itself, and a final transfer has a guest that waits for it. A cluster that only
// receives mirrors has no guests to keep space for.
bool spares_reserve(const State& state, Vid vid) {
  const Vdi* vdi = state.find(vid);
  if (state.level < repairs_level || !vdi || !is_staging(*vdi) || !vdi->is_disk() || vdi->successor != 0) return false;
  const bool has_guests = std::ranges::any_of(state.live_disks(), [&](const auto& each) {
    const Vdi& other = *state.find(each.second);
    return other.owner != 0 && other.takes_writes() && !is_staging(other);
  });
  return has_guests && std::ranges::none_of(state.mirrors.by_name, [&](const auto& each) {
           const MirrorTransfer& transfer = each.second.transfer;
           return transfer.manifest.is_final && vdi->name.starts_with(mirror_tag(transfer.index) + "-");
         });
}

Objection transfer_ended() { return {Status::stale, "the transfer was superseded"}; }

void end_transfer(State& state, std::uint64_t index, Mirror& mirror) {
  for (std::size_t i = 0; i < mirror.transfer.manifest.vdis.size(); ++i)
    discard_with_snapshots(state, index, mirror.transfer.staging_name(i));
  mirror.transfer = {};
}

Objection objection(const State& state, const BeginTransfer& begin) {
  const MirrorManifest& manifest = begin.manifest;
  const Mirror* mirror = find_mirror(state, manifest.mirror.text);
  if (!mirror || mirror->id != manifest.id) return transfer_ended();
  if (Objection no = key_objection(*mirror, begin.key.text)) return no;
  if (mirror->sends()) return {Status::read_only, "the target was promoted"};
  if (Objection no = manifest_objection(*mirror, manifest)) return no;
  if (begin.ticket == 0 || manifest.term != mirror->peer.term || manifest.serial < mirror->min_serial ||
      find_cut(*mirror, manifest.serial))
    return transfer_ended();
  if (Objection no = staging_objection(state, mirror->transfer)) return no;
  return switch_objection(state, *mirror, manifest);
}

Result perform(State& state, std::uint64_t index, const BeginTransfer& begin) {
  if (const Objection no = objection(state, begin)) return {no.status};
  Mirror& mirror = state.mirrors.by_name.at(begin.manifest.mirror.text);
  const bool lost_index = mirror.damage.has_index();
  if (lost_index) mirror.checking.add(std::exchange(mirror.damage, {}));
  if (!resumes_transfer(begin.manifest, mirror.transfer.manifest) || lost_index ||
      (mirror.transfer.erased && !SD_BUG(mirror_resumes_after_erase))) {
    end_transfer(state, index, mirror);
    mirror.transfer = {0, index, state.clock, begin.manifest};
    mirror.min_serial = begin.manifest.serial;
    for (std::size_t i = 0; i < begin.manifest.vdis.size(); ++i) add_staging_vdi(state, mirror, i);
  }
  mirror.transfer.ticket = begin.ticket;
  mirror.transfer.manifest.term = begin.manifest.term;
  mirror.transfer.manifest.is_final = begin.manifest.is_final;
  return {};
}

Objection objection(const State& state, const AdvanceTransfer& advance) {
  const Mirror* mirror = find_mirror(state, advance.name.text);
  if (!mirror || advance.ticket == 0 || mirror->transfer.ticket != advance.ticket) return transfer_ended();
  const MirrorTransfer& transfer = mirror->transfer;
  if (advance.progress.objects < transfer.progress.objects || advance.progress.objects > transfer.manifest.objects())
    return {Status::invalid, "the progress of the transfer is out of range"};
  if (Objection no = staging_objection(state, transfer)) return no;
  if (Objection no = unreachable_objection(state, transfer)) return no;
  return switch_objection(state, *mirror, transfer.manifest);
}

Result perform(State& state, std::uint64_t index, const AdvanceTransfer& advance) {
  if (const Objection no = objection(state, advance)) return {no.status};
  Mirror& mirror = state.mirrors.by_name.at(advance.name.text);
  MirrorTransfer& transfer = mirror.transfer;
  // A late repeat of an earlier command says nothing about the current batch.
  if (advance.progress.objects > transfer.progress.objects) transfer.erased = false;
  transfer.progress = advance.progress;
  mirror.error.clear();
  if (advance.progress.objects < transfer.manifest.objects() && !SD_BUG(mirror_commits_early)) return {};
  if (std::exchange(transfer.repairs, false)) mirror.checking = {};
  std::erase_if(mirror.checking.objects, [](const auto& each) { return each.second == MirrorDamage::index; });
  if (transfer.manifest.is_final && mirror.is_damaged() && !SD_BUG(mirror_hands_over_damage))
    transfer.progress.objects = transfer.seeded_until = 0;  // the next attempt repairs it
  else
    switch_to_cut(state, index, mirror);
  return {};
}

}  // namespace sd::cluster
