#include "core/health/wait_finder.hpp"

#include <algorithm>

#include "core/cluster/min_copies.hpp"

namespace sd::client {

namespace waits {

using cluster::Presence;

// A pass looks at about so many objects in all. A VDI with more than its share is taken to have one in every gap.
constexpr std::size_t objects_per_pass = 1u << 22, least_per_entry = 256, most_per_entry = 1u << 16;

struct Role {
  Presence presence = Presence::present;
  bool kept = false;  // it is present and has not restarted, so it has the unflushed writes too
  bool is_awaited() const { return presence == Presence::down || presence == Presence::blind; }
  friend bool operator==(const Role&, const Role&) = default;
};

// What each member of a period contributes now.
struct Roles {
  const cluster::EpochRecord& period;
  bool is_current;
  std::vector<Role> members = {};  // as in the period

  Roles(const cluster::State& state, const cluster::EpochRecord& record, bool current)
      : period(record), is_current(current) {
    for (const cluster::RingMember& then : period.members) {
      const Presence now = then.up ? Presence::present : Presence::down;
      const Presence presence = is_current ? now : presence_of(state, period, then);
      members.push_back({presence, presence == Presence::present && state.is_up(then.id, then.incarnation)});
    }
  }

  Role of(NodeId id) const {
    const auto at = std::ranges::lower_bound(period.members, id, {}, &cluster::RingMember::id);
    return members[static_cast<std::size_t>(at - period.members.begin())];
  }

  // False if no placement can block. An object has one replica in each of some zones.
  bool may_block(std::size_t replicas, std::size_t needed) const {
    if (!is_current && std::ranges::none_of(members, &Role::is_awaited)) return false;
    std::set<std::uint32_t> zones, away, not_kept;
    for (std::size_t i = 0; i < members.size(); ++i) {
      zones.insert(period.members[i].zone);
      if (members[i].presence != Presence::present) away.insert(period.members[i].zone);
      if (!members[i].kept) not_kept.insert(period.members[i].zone);
    }
    const std::size_t placed = std::min(replicas, zones.size());
    return placed < needed + away.size() || placed <= not_kept.size();
  }

  // An earlier period does not block if nothing could be written in it, or if nobody is left to wait for. If all that
  // are present have restarted, peering waits for a while for one that is down, which may have kept unflushed writes.
  bool blocks(const ActingSet& holders, std::size_t needed) const {
    std::size_t present = 0, writers = 0;
    bool any_awaited = false, any_down = false, any_kept = false;
    for (const NodeId id : holders) {
      const Role role = of(id);
      present += role.presence == Presence::present;
      writers += role.presence != Presence::absent;
      any_awaited |= role.is_awaited();
      any_down |= role.presence == Presence::down;
      any_kept |= role.kept;
    }
    if (is_current) return present < needed;
    return writers >= needed && ((present < needed && any_awaited) || (any_down && !any_kept));
  }
};

// Returns the number of arcs that it has looked at.
std::size_t add_gaps(RingGaps& gaps, const Ring& ring, const Roles& roles, std::size_t replicas, std::size_t needed) {
  const std::vector<std::uint64_t> ends = ring.arc_ends();
  auto all = std::exchange(gaps.arcs, {});
  for (std::size_t i = 0; i < ends.size(); ++i) {
    const ActingSet holders = ring.locate_at(ends[i], replicas);
    if (!roles.blocks(holders, needed)) continue;
    all.emplace_back(i == 0 ? 0 : ends[i - 1] + 1, ends[i]);
    for (const NodeId id : holders)
      if (roles.of(id).is_awaited()) gaps.awaited.insert(id);
  }
  std::ranges::sort(all);
  for (const auto& arc : all)
    if (gaps.arcs.empty() || arc.first > gaps.arcs.back().second)
      gaps.arcs.push_back(arc);
    else
      gaps.arcs.back().second = std::max(gaps.arcs.back().second, arc.second);
  return ends.size();
}

// For a write, index objects have at least the spare replicas of data objects.
bool may_wait(const cluster::State& state) {
  std::map<cluster::PoolId, std::set<std::pair<std::uint8_t, std::uint8_t>>> reads, writes;
  for (const cluster::Vdi* kind : state.kinds()) {
    reads[kind->pool].emplace(kind->copies, redundancy_of(kind->copies, kind->policy).data);
    reads[kind->pool].emplace(kind->redundancy(Oid::index_object(0, 0)).size(), 1);
    writes[kind->pool].emplace(kind->copies, min_replicas(state, *kind));
  }
  for (const auto& [pool, needs] : reads) {
    const std::vector<cluster::EpochRecord> history = history_of(state, pool);
    for (const cluster::EpochRecord& period : history) {
      const Roles roles(state, period, &period == &history.back());
      for (const auto& [replicas, needed] : roles.is_current ? writes[pool] : needs)
        if (roles.may_block(replicas, needed)) return true;
    }
  }
  return false;
}

// The data objects that requests find at this entry. A conversion has moved the first ones to the successor.
std::pair<std::uint64_t, std::uint64_t> served_objects(const cluster::State& state, const cluster::Vdi& entry) {
  if (const cluster::Vdi* disk = state.find(entry.predecessor)) return {0, disk->moved};
  return {entry.successor != 0 ? entry.moved : 0, entry.objects()};
}

}  // namespace waits

bool RingGaps::contains(std::uint64_t place) const {
  const auto at = std::ranges::lower_bound(arcs, place, {}, [](const auto& arc) { return arc.second; });
  return at != arcs.end() && at->first <= place;
}

WaitFinder::WaitFinder(const cluster::State& state) : state_(state), ancestors_(state, std::nullopt) {
  if (state.formatted && waits::may_wait(state)) placement_ = std::make_unique<cluster::Placement>(state);
}

// For each period, the gaps of the objects whose history begins with it.
const std::vector<WaitFinder::Gaps>& WaitFinder::gaps_by_first_period(Need need) {
  const auto [at, is_new] = gaps_.try_emplace(need);
  std::vector<Gaps>& found = at->second;
  if (!is_new) return found;
  const auto& periods = placement_->of(need.pool).periods();
  found.resize(periods.size());
  std::vector<waits::Roles> seen;  // a node that flaps repeats periods
  for (std::size_t i = periods.size(); i-- > 0;) {
    const bool is_current = i + 1 == periods.size();
    if (!is_current) found[i] = found[i + 1];
    if (!is_current && need.for_writes) continue;
    waits::Roles roles(state_, periods[i].record, is_current);
    const auto repeats = [&](const waits::Roles& later) {
      return later.members == roles.members && same_shares(later.period, roles.period);
    };
    if (!roles.may_block(need.replicas, need.needed) || std::ranges::any_of(seen, repeats)) continue;
    RingGaps gaps = found[i] ? *found[i] : RingGaps{};
    work_ += waits::add_gaps(gaps, periods[i].ring, roles, need.replicas, need.needed);
    if (!gaps.arcs.empty()) found[i] = std::make_shared<RingGaps>(std::move(gaps));
    seen.push_back(std::move(roles));
  }
  return found;
}

const RingGaps* WaitFinder::gaps_of(const cluster::Vdi& entry, Oid kind, bool for_writes) {
  const auto& periods = placement_->of(entry.pool).periods();
  if (periods.empty()) return nullptr;  // the pool is newer than the pass
  const Redundancy redundancy = entry.redundancy(kind);
  const std::uint8_t needed = cluster::min_replicas(redundancy, for_writes ? spare_replicas(state_, entry) : 0);
  const std::uint64_t since =
      std::max(entry.created_index, clean_period(state_, entry.pool, ObjectRange::of(entry.vid)));
  const auto begins = [](const cluster::Placement::Period& period) { return period.record.log_index; };
  const auto first = std::ranges::upper_bound(periods.begin() + 1, periods.end(), since, {}, begins) - 1;
  const auto& gaps = gaps_by_first_period({entry.pool, redundancy.size(), needed, for_writes});
  return gaps[static_cast<std::size_t>(first - periods.begin())].get();
}

bool WaitFinder::has_object_in(const RingGaps& gaps, Oid first, std::uint64_t count) {
  const std::size_t most =
      std::clamp(waits::objects_per_pass / state_.vdis.size(), waits::least_per_entry, waits::most_per_entry);
  if (count > most) return true;
  for (std::uint64_t i = 0; i < count; ++i, ++work_)
    if (gaps.contains(Ring::place_of({first.value + i}))) return true;
  return false;
}

Awaited WaitFinder::with_own(const cluster::Vdi& entry, bool for_writes, Awaited found) {
  const auto [begin, end] = waits::served_objects(state_, entry);
  if (begin >= end || (entry.frozen != 0 && entry.owner == 0)) return found;  // without an owner it was never written
  const auto look = [&](Oid first, std::uint64_t count) {
    const RingGaps* gaps = gaps_of(entry, first, for_writes);
    if (!gaps || !has_object_in(*gaps, first, count)) return;
    if (!found) found.emplace();
    found->insert(gaps->awaited.begin(), gaps->awaited.end());
  };
  look(Oid::data(entry.vid, static_cast<std::uint32_t>(begin)), end - begin);
  look(Oid::index_object(entry.vid, 0), (end - 1) / limits::index_entries_per_object + 1);
  return found;
}

Awaited WaitFinder::missing_data(const cluster::Vdi& vdi) {
  if (finds_nothing()) return {};
  const auto pass_on = [&](const cluster::Vdi& entry, const Awaited& found) { return with_own(entry, false, found); };
  const Awaited found = pass_on(vdi, ancestors_.inherited_by(vdi, pass_on));
  const cluster::Vdi* successor = state_.find(vdi.successor);
  return successor ? pass_on(*successor, found) : found;
}

const cluster::Vdi* WaitFinder::below_minimum(const cluster::Vdi& vdi) {
  if (finds_nothing()) return nullptr;
  for (const cluster::Vdi* entry : {&vdi, state_.find(vdi.successor)})
    if (entry && spare_replicas(state_, *entry) > 0 && with_own(*entry, true)) return entry;
  return nullptr;
}

}  // namespace sd::client
