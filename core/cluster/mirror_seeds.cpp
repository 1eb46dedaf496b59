// Clones share their template on the secondary too: the first copy of a VDI starts from the copy of a relative. That
// choice only saves space and traffic, because the transfer compares all of the VDI.
#include <algorithm>
#include <iterator>
#include <map>

#include "core/cluster/mirror_cuts.hpp"
#include "core/cluster/perform.hpp"
#include "core/cluster/redundancy.hpp"

namespace sd::cluster {

namespace {

// The ancestors of a snapshot that others may share, with their distance from it.
using Forks = std::map<Vid, std::size_t>;

bool is_fork(const State& state, Vid vid) {
  const auto& children = state.lookup.children;
  const auto second = std::ranges::next(children.lower_bound({vid, 0}), 1, children.end());
  return second != children.end() && second->first == vid;
}

Forks forks_above(const State& state, const Vdi* snapshot) {
  Forks forks;
  for (const Vdi* each = snapshot; each; each = state.find(each->parent))
    if (is_fork(state, each->vid)) forks.emplace(each->vid, forks.size());
  return forks;
}

// SIZE_MAX if the snapshot has none of them.
std::size_t nearest_fork(const State& state, const Forks& forks, const Vdi* snapshot) {
  for (const Vdi* each = snapshot; each; each = state.find(each->parent))
    if (const auto at = forks.find(each->vid); at != forks.end()) return at->second;
  return SIZE_MAX;
}

bool has_same_peer(const Mirror& a, const Mirror& b) {
  return a.peer.cluster != 0 && b.peer.cluster != 0 ? a.peer.cluster == b.peer.cluster : a.remote == b.remote;
}

// Of the VDI of that name, on the secondary. A mirror key reaches only what it has sent.
const Vdi* received_snapshot(const State& state, const Mirror& mirror, const std::string& vdi) {
  for (const auto& [name, other] : state.mirrors.by_name)
    if (!other.sends() && has_member(other, vdi) && other.peer.cluster == mirror.peer.cluster &&
        other.peer_key == mirror.peer_key)
      return snapshot_in_cut(state, vdi, other.current);
  return nullptr;
}

}  // namespace

std::string similar_vdi(const State& state, const Mirror& mirror, const std::string& vdi, std::uint64_t serial) {
  const Forks forks = state.level >= repairs_level ? forks_above(state, snapshot_in_cut(state, vdi, serial)) : Forks();
  if (forks.empty()) return {};
  std::pair<std::size_t, std::string> best{SIZE_MAX, {}};
  const auto consider = [&](const std::string& name, std::uint64_t cut) {
    if (const std::size_t distance = nearest_fork(state, forks, snapshot_in_cut(state, name, cut));
        distance < best.first)
      best = {distance, name};
  };
  for (const auto& [name, other] : state.mirrors.by_name)
    if (best.first > 0 && other.current != 0 && other.sends() && has_same_peer(mirror, other))
      for (const auto& [member] : other.vdis.members) consider(member, other.current);
  for (const auto& [member] : mirror.vdis.members) {
    if (member == vdi) break;
    consider(member, serial);
  }
  return best.second;
}

// Mirrors go in the order of their names. None waits for one that fails or has a lower rate limit.
bool waits_for_seed(const State& state, const Mirror& mirror, std::uint64_t serial) {
  if (state.level < repairs_level || mirror.current != 0 || mirror.peer.receiving != 0) return false;
  const auto is_ahead = [&](const Mirror& other) {
    return other.sends() && other.current == 0 && next_to_send(other) && other.error.empty() && !other.paused &&
           !other.split() && other.policy.rate - 1 >= mirror.policy.rate - 1 && has_same_peer(mirror, other);
  };
  for (const auto& [vdi] : mirror.vdis.members) {
    const Forks forks = forks_above(state, snapshot_in_cut(state, vdi, serial));
    if (forks.empty()) continue;
    for (const auto& [name, other] : state.mirrors.by_name) {
      if (name == mirror.name) break;
      if (!is_ahead(other)) continue;
      for (const auto& [member] : other.vdis.members)
        if (nearest_fork(state, forks, snapshot_in_cut(state, member, next_to_send(other)->serial)) != SIZE_MAX)
          return similar_vdi(state, mirror, vdi, serial).empty();
    }
  }
  return false;
}

Result perform(State& state, std::uint64_t index, const SeedTransfer& seed) {
  const auto found = state.mirrors.by_name.find(seed.name.text);
  if (state.level < repairs_level || found == state.mirrors.by_name.end() || seed.ticket == 0 ||
      found->second.transfer.ticket != seed.ticket)
    return {Status::stale};
  MirrorTransfer& transfer = found->second.transfer;
  if (seed.object != transfer.progress.objects || seed.object < transfer.seeded_until) return {};
  const Vdi* like = received_snapshot(state, found->second, seed.like.text);
  std::size_t position = 0;
  std::uint64_t begin = 0;
  for (; begin < seed.object; begin += transfer.manifest.vdis[position++].objects())
    if (transfer.manifest.vdis[position].name == seed.like.text) like = state.find(transfer.staging_name(position));
  // A lost index may be that of an earlier seed.
  if (!like || begin != seed.object || found->second.checking.has_index() || table_objection(state, {.entries = 2}))
    return {};
  Vdi& old = entry_named(state, transfer.staging_name(position));
  const bool unused = like->is_disk() && like->owner == 0;
  if (transfer.manifest.vdis[position].incremental || unused || freeze_objection(old) || freeze_objection(*like) ||
      !is_stored_alike(old, *like) || shared_pool(state, *like) ||
      effective_redundancy(state, *like) != requested_redundancy(old))
    return {};

  const std::uint64_t size = old.size;
  const std::uint8_t min_copies = old.min_copies;
  const bool durable_writes = old.durable_writes;
  discard(state, index, old);
  next_identity(state);
  Vdi& staging = add_clone(state, index, state.vdis.at(like->vid), transfer.staging_name(position));
  state.grants.erase(staging.known_as);
  state.lookup.change(staging, [&] {
    staging.size = size;
    staging.inherited = std::min(staging.inherited, size);
    staging.min_copies = min_copies;
    staging.durable_writes = durable_writes;
  });
  transfer.seeded_until = begin + staging.objects();
  return {};
}

}  // namespace sd::cluster
