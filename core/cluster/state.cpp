#include "core/cluster/state.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/sim_bug.hpp"
#include "core/cluster/domains.hpp"
#include "core/cluster/perform.hpp"

namespace sd::cluster {

// Handles the fields that several commands have.
template <typename T>
static Result perform_any(State& state, std::uint64_t index, const T& command) {
  if constexpr (requires { command.unless_locked; }) {
    if (command.unless_locked && state.level < holders_level) return {Status::not_supported};
    const Vdi* vdi = command.unless_locked ? entry_of(state, command.disk) : nullptr;
    if (vdi && vdi->lock.held()) return {Status::locked};
  }
  if constexpr (among<T, CreateVdi, CloneVdi, AlterVdi>) {
    if (!command.pool) return perform(state, index, command, nullptr);
    if (state.level < pools_level) return {Status::not_supported};
    const Pool* pool = find_pool(state, *command.pool);
    return pool ? perform(state, index, command, pool) : Result{Status::not_found};
  } else {
    return perform(state, index, command);
  }
}

Result State::apply(std::uint64_t index, const Command& command) {
  SD_ASSERT(index > applied, "commands are applied in the order of the log");
  applied = index;
  if (const auto answer = outcomes.admit(command)) return *answer;
  const bool was_recovering = epochs.size() > 1;
  const Result result = command.body.visit([&](const auto& body) { return perform_any(*this, index, body); });
  if (!command.body.is<MarkJournals, MarkScrub>()) {  // these are frequent, and change nothing that a recall looks at
    recall_needed_members(*this, index);
    lift_barriers(*this);
  }
  const auto lacks_writes = [](const auto& each) { return each.second.has_share() && !each.second.takes_writes(); };
  if (was_recovering && epochs.size() == 1 && std::ranges::none_of(members, lacks_writes))
    note_event(*this, "recovery has finished");
  note_command(*this, command, result.status);
  outcomes.note(command, result, level);
  return result;
}

// --- Disks

std::uint64_t State::generation(Vid vid) const {
  const Vdi* vdi = find(vid);
  return vdi ? generation_of(*vdi) : 0;
}

std::uint64_t State::generation_of(const Vdi& vdi) const {
  return vdi.owner == 0 || epochs.empty() ? 0 : std::max(vdi.owner_index, epochs.back().log_index);
}

const Vdi* State::find(Vid vid) const {
  const auto found = vdis.find(vid);
  return found == vdis.end() ? nullptr : &found->second;
}

const Vdi* State::find(std::string_view name) const {
  const auto& names = name.find('@') == std::string_view::npos ? lookup.live : lookup.snapshots;
  const auto found = names.find(name);
  return found == names.end() ? nullptr : find(found->second);
}

const Vdi* State::disk(Vid vid, std::uint64_t known_as) const {
  const Vdi* vdi = find(vid);
  if (vdi && !vdi->deleting && vdi->predecessor == 0 && vdi->known_as == known_as) return vdi;
  vdi = known(known_as);
  return vdi && vdi->is_disk() && vdi->known_as != vdi->created_index ? vdi : nullptr;
}

const Vdi* State::known(std::uint64_t known_as) const {
  const auto at = lookup.known.find(known_as);
  return at == lookup.known.end() ? nullptr : find(at->second);
}

std::vector<const Vdi*> State::kinds() const {
  std::vector<const Vdi*> found;
  for (auto at = lookup.kinds.begin(); at != lookup.kinds.end(); at = lookup.kinds.upper_bound({at->first, max_vid}))
    found.push_back(find(at->second));
  return found;
}

std::vector<Vid> State::children(Vid parent) const {
  std::vector<Vid> found;
  for (auto at = lookup.children.lower_bound({parent, 0}); at != lookup.children.end() && at->first == parent; ++at)
    found.push_back(at->second);
  return found;
}

std::vector<Vid> State::heirs(Vid hidden) const {
  std::vector<Vid> found, left = children(hidden);
  while (!left.empty()) {
    const Vid vid = left.back();
    left.pop_back();
    found.push_back(vid);
    if (!vdis.at(vid).hidden) continue;
    const std::vector<Vid> more = children(vid);
    left.insert(left.end(), more.begin(), more.end());
  }
  std::ranges::sort(found);
  return found;
}

// A snapshot has its disk's.
const access::DiskList* State::list_of(const Vdi& vdi) const {
  const Vdi* disk = vdi.frozen == 0 ? &vdi : find(std::string_view(vdi.name));
  const auto found = grants.find(disk ? disk->known_as : vdi.known_as);
  return found == grants.end() ? nullptr : &found->second;
}

// --- Members

const Member* State::member(NodeId id) const {
  const auto found = members.find(id);
  return found == members.end() ? nullptr : &found->second;
}

bool State::is_up(NodeId id, Incarnation incarnation) const {
  const Member* m = member(id);
  return m && m->up && m->incarnation == incarnation;
}

bool State::is_drained(NodeId id) const {
  const Member* m = member(id);
  return m && m->draining && (!is_in_open_history(*this, id) || SD_BUG(drained_too_early));
}

bool State::is_replaced(const Member& member) const {
  return !member.up && std::ranges::any_of(members, [&](const auto& other) {
    return other.second.up && other.second.address == member.address;
  });
}

bool State::is_forgettable(const Member& member) const {
  return !member.up && (member.draining || (!member.placed && is_replaced(member))) &&
         (!is_in_open_history(*this, member.id) || SD_BUG(forget_early));
}

// How many zones must be lost so that an object is. With fewer zones than replicas it has less to spare.
static std::size_t fatal_losses(Redundancy redundancy, std::size_t zones) {
  const std::size_t placed = std::min<std::size_t>(redundancy.size(), zones);
  return placed < redundancy.data ? std::min(placed, redundancy.parity + std::size_t{1}) : placed - redundancy.data + 1;
}

std::vector<NodeId> State::missing() const {
  std::map<PoolId, std::vector<Redundancy>> by_pool{{default_pool, {redundancy_of(copies, policy)}}};
  for (const Vdi* vdi : kinds()) by_pool[vdi->pool].push_back(redundancy_of(vdi->copies, vdi->policy));
  std::set<NodeId> missing;
  for (const auto& [pool, redundancies] : by_pool) {
    const std::vector<EpochRecord> history = history_of(*this, pool);
    for (std::size_t i = 0; i + 1 < history.size(); ++i) {
      const EpochRecord& epoch = history[i];
      std::set<std::uint32_t> zones, lost;
      for (const RingMember& m : epoch.members) {
        zones.insert(m.zone);
        if (!is_up(m.id, m.incarnation) || presence_of(*this, epoch, m) != Presence::present) lost.insert(m.zone);
      }
      const auto is_fatal = [&](Redundancy each) { return lost.size() >= fatal_losses(each, zones.size()); };
      if (lost.empty() || std::ranges::none_of(redundancies, is_fatal)) continue;
      for (const RingMember& m : epoch.members)
        if (const Member* now = member(m.id); m.up && !m.given_up && (!now || !now->up)) missing.insert(m.id);
    }
  }
  return {missing.begin(), missing.end()};
}

Level State::possible_level() const {
  Level lowest = members.empty() ? level : UINT8_MAX;
  for (const auto& [id, member] : members)
    if (member.up || !SD_BUG(raise_without_absent)) lowest = std::min(lowest, member.newest);
  return std::max(lowest, level);
}

}  // namespace sd::cluster
