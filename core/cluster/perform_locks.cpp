// Commands for VDI locks: those of a connection, of an operator, and of a named holder (holders.hpp).
#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/cluster/perform.hpp"

namespace sd::cluster {

namespace {

// The VDI that a command of holders_level names, or why there is none.
std::expected<Vdi*, Status> lockable(State& state, Vid vid, std::uint64_t known_as) {
  if (state.level < holders_level) return std::unexpected(Status::not_supported);
  const Vdi* found = state.disk(vid, known_as);
  if (!found) return std::unexpected(Status::not_found);
  if (!found->is_disk()) return std::unexpected(Status::read_only);
  return &state.vdis.at(found->vid);
}

// False if the lists are full.
bool fence_holder(State& state, const Vdi& vdi, const std::string& name) {
  if (needs_registration(name)) return true;
  if (!state.can_fence(vdi)) return false;
  if (!SD_BUG(forget_fenced_holder)) state.holders[vdi.known_as].fenced.push_back({name});
  return true;
}

// Whether an unnamed lock of a connection has ended with its node.
bool ended_with_node(const State& state, const DiskLock& lock) {
  if (!lock.reserved) return !state.is_up(lock.node, lock.incarnation);
  const Member* member = state.member(lock.node);
  if (!member) return true;
  if (member->up) return false;
  const bool died_later = member->incarnation != lock.incarnation && !member->left;
  const bool expelled = !member->placed && state.grace_ms != 0;  // without a grace time every restart looks like that
  return died_later || expelled;
}

}  // namespace

bool valid_holder_name(std::string_view name) {
  return !name.empty() && name.size() <= max_holder_name && std::ranges::all_of(name, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("._-:@+").contains(c);
  });
}

const Holders& State::holders_of(const Vdi& vdi) const {
  static const Holders none;
  const auto found = holders.find(vdi.known_as);
  return found == holders.end() ? none : found->second;
}

bool State::can_fence(const Vdi& vdi) const {
  if (!holders_of(vdi).registered.empty()) return true;  // they need no entry
  std::size_t in_all = 0;
  for (const auto& [known_as, each] : holders) in_all += each.fenced.size();
  return holders_of(vdi).fenced.size() < max_fenced && in_all < max_fenced_in_all;
}

// The holder stays, and owners reject the writes that were forwarded before this index.
void raise_lock_index(std::uint64_t index, DiskLock& lock) {
  if (SD_BUG(reconnect_without_barrier)) return;
  lock.first_index = lock.since();
  lock.index = index;
}

void set_lock(State& state, Vdi& vdi, const DiskLock& lock) {
  vdi.lock = lock;
  if (lock.held())
    state.lookup.locked.insert(vdi.vid);
  else
    state.lookup.locked.erase(vdi.vid);
}

void give_to_holder(State& state, std::uint64_t index, Vdi& vdi, const std::string& holder) {
  Holders& holders = state.holders[vdi.known_as];
  holders.current = holder;
  holders.connections.clear();
  holders.registered.clear();
  set_lock(state, vdi, {0, 0, 1, index});
}

void release_lock(State& state, std::uint64_t index, Vdi& vdi) {
  if (const auto at = state.holders.find(vdi.known_as); at != state.holders.end()) {
    at->second.current.clear();
    at->second.connections.clear();
    at->second.registered.clear();
    if (at->second.fenced.empty()) state.holders.erase(at);
  }
  set_lock(state, vdi, {0, 0, 0, index});
}

void end_locks_of_absent(State& state, std::uint64_t index) {
  for (const Vid vid : std::vector(state.lookup.locked.begin(), state.lookup.locked.end())) {
    Vdi& vdi = state.vdis.at(vid);
    if (vdi.lock.node != 0) {
      if (ended_with_node(state, vdi.lock)) release_lock(state, index, vdi);
    } else if (const auto at = state.holders.find(vdi.known_as); at != state.holders.end()) {
      const auto gone = [&](const HolderConnection& each) { return !state.is_up(each.node, each.incarnation); };
      if (std::erase_if(at->second.connections, gone) > 0) raise_lock_index(index, vdi.lock);
    }
  }
}

// --- Locks of connections and operators

Result perform(State& state, std::uint64_t index, const LockDisk& take) {
  const Vdi* found = state.disk(take.vid, take.known_as);
  if (!found) return {Status::not_found};
  if (found->frozen != 0) return {Status::read_only};  // nobody changes a snapshot, so nobody has to be kept from it
  Vdi& vdi = state.vdis.at(found->vid);
  if (!take.holder.held()) return {Status::invalid};
  if (!vdi.is_disk()) return {Status::read_only};
  if (take.holder.node != 0 && !state.is_up(take.holder.node, take.holder.incarnation)) return {Status::stale};
  if (vdi.lock.held() && !vdi.lock.reserved_for(take.holder)) {
    const bool same = vdi.lock.same_holder(take.holder) && state.holders_of(vdi).current.empty();
    return {same ? Status::ok : Status::locked};
  }
  set_lock(state, vdi, {take.holder.node, take.holder.incarnation, take.holder.attachment, index});
  return {};
}

Result perform(State& state, std::uint64_t index, const UnlockDisk& unlock) {
  const Vdi* found = state.disk(unlock.vid, unlock.known_as);
  if (!found || !found->lock.held() || found->lock.since() != unlock.index) return {Status::not_found};
  const std::string holder = state.holders_of(*found).current;
  if (!holder.empty() && !fence_holder(state, *found, holder)) return {Status::no_space};
  release_lock(state, index, state.vdis.at(found->vid));
  if (!holder.empty()) cancel_replay_of_fenced(state, index, *found);
  return {};
}

Result perform(State& state, std::uint64_t, const ReserveLock& reserve) {
  const auto vdi = lockable(state, reserve.vid, reserve.known_as);
  if (!vdi) return {vdi.error()};
  DiskLock& lock = (*vdi)->lock;
  if (!lock.held() || lock.node == 0 || lock.index != reserve.index) return {Status::not_found};
  lock.reserved = true;
  return {};
}

// --- Named holders

Result perform(State& state, std::uint64_t index, const AttachHolder& attach) {
  const auto found = lockable(state, attach.vid, attach.known_as);
  if (!found) return {found.error()};
  Vdi& vdi = **found;
  const Holders& before = state.holders_of(vdi);
  if (!may_attach_as(attach.holder)) return {Status::invalid};
  if (before.is_fenced(attach.holder)) return {Status::forbidden};
  if (vdi.lock.held() && !before.has_lock(attach.holder)) return {Status::locked};
  if (before.has(attach.connection)) return {};
  if (vdi.lock.index != attach.seen || !state.is_up(attach.connection.node, attach.connection.incarnation))
    return {Status::stale};
  if (before.connections.size() >= max_holder_connections) return {Status::busy};
  if (vdi.lock.held())
    raise_lock_index(index, vdi.lock);
  else
    give_to_holder(state, index, vdi, attach.holder);
  Holders& holders = state.holders[vdi.known_as];
  const Registration* registration = holders.registration(attach.holder);
  holders.connections.emplace_back(attach.connection).registration = registration ? registration->id : 0;
  return {};
}

Result perform(State& state, std::uint64_t index, const DetachHolder& detach) {
  const auto found = lockable(state, detach.vid, detach.known_as);
  if (!found) return {found.error()};
  Vdi& vdi = **found;
  if (!state.holders_of(vdi).has(detach.connection)) return {Status::not_found};
  auto& connections = state.holders.at(vdi.known_as).connections;
  std::erase(connections, detach.connection);
  const bool took_it = vdi.lock.index == vdi.lock.since();
  if (connections.empty() && state.holders_of(vdi).registered.empty() && !is_held_by_attachment(state, vdi) &&
      (detach.how == DetachHolder::How::orderly || (detach.how == DetachHolder::How::unused && took_it)))
    release_lock(state, index, vdi);
  else
    raise_lock_index(index, vdi.lock);
  return {};
}

Result perform(State& state, std::uint64_t index, const TransferLock& transfer) {
  const auto found = lockable(state, transfer.vid, transfer.known_as);
  if (!found) return {found.error()};
  Vdi& vdi = **found;
  const bool expects = !transfer.from.empty();
  if (!valid_holder_name(transfer.to) || transfer.to == transfer.from || (expects && !valid_holder_name(transfer.from)))
    return {Status::invalid};
  const Holders& before = state.holders_of(vdi);
  const std::string replaced = expects ? transfer.from : before.current;
  // A retry of a transfer that succeeded.
  if (before.current == transfer.to && (!expects || before.is_fenced(transfer.from))) return {};
  if (expects && (before.is_fenced(transfer.from) || (vdi.lock.held() && before.current != transfer.from)))
    return {Status::locked};
  if (!replaced.empty() && !fence_holder(state, vdi, replaced)) return {Status::no_space};
  give_to_holder(state, index, vdi, transfer.to);
  if (!replaced.empty()) cancel_replay_of_fenced(state, index, vdi);
  std::erase(state.holders.at(vdi.known_as).fenced, HolderName{transfer.to});
  return {};
}

Result perform(State& state, std::uint64_t, const ReadmitHolder& readmit) {
  const auto vdi = lockable(state, readmit.vid, readmit.known_as);
  if (!vdi) return {vdi.error()};
  const auto at = state.holders.find((*vdi)->known_as);
  if (at == state.holders.end()) return {};
  std::erase(at->second.fenced, HolderName{readmit.holder});
  if (at->second.current.empty() && at->second.fenced.empty()) state.holders.erase(at);
  return {};
}

}  // namespace sd::cluster
