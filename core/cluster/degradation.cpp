#include "core/cluster/degradation.hpp"

#include <algorithm>
#include <optional>
#include <set>

#include "core/base/name_list.hpp"
#include "core/base/sim_bug.hpp"
#include "core/cluster/ancestor_fold.hpp"
#include "core/cluster/domains.hpp"

namespace sd::cluster {

namespace {

// --- How many copies

const RingMember* ring_member_of(const EpochRecord& record, NodeId id) {
  const auto at = std::ranges::lower_bound(record.members, id, {}, &RingMember::id);
  return at != record.members.end() && at->id == id ? &*at : nullptr;
}

struct EpochZones {
  std::size_t all = 0;
  std::size_t away = 0;      // with a node that did not take the writes of the epoch, or cannot supply them now
  std::size_t impaired = 0;  // those, and those with a node that may have lost unflushed writes since
  bool all_present = true;   // every node that took its writes can supply them
  std::uint64_t end = 0;     // log index at which the next epoch began
};

// `next` is null for the current period. A period that changes nothing on the ring may report a failed drive.
EpochZones zones_of_epoch(const State& state, const EpochRecord& view, const EpochRecord* next) {
  std::set<std::uint32_t> all, away, impaired;
  bool all_present = true;
  for (const RingMember& member : view.members) {
    all.insert(member.zone);
    const bool present = next ? presence_of(state, view, member) == Presence::present : member.up;
    all_present = all_present && (present || !member.up);
    if (!present) away.insert(member.zone);
    const auto has_changed = [&] {
      return !state.is_up(member.id, member.incarnation) || state.member(member.id)->changed_at > view.log_index;
    };
    if (!present || (next && has_changed())) impaired.insert(member.zone);
  }
  if (SD_BUG(count_nodes_as_zones)) return {view.members.size(), away.size(), impaired.size(), true, UINT64_MAX};
  const std::size_t failed_drives = next && next->members == view.members ? 1 : 0;
  return {all.size(), away.size(), std::max(impaired.size(), failed_drives), all_present,
          next ? next->log_index : UINT64_MAX};
}

class CopyCounter {
 public:
  CopyCounter(const State& state, PoolId pool, Horizon horizon) {
    const std::vector<EpochRecord> history = history_of(state, pool);
    const std::size_t count = history.size();
    for (std::size_t i = horizon == Horizon::now ? 0 : count - 1; i < count; ++i)
      epochs_.push_back(zones_of_epoch(state, history[i], i + 1 < count ? &history[i + 1] : nullptr));
  }

  // Of the entry's own objects. Periods that ended up to this log index do not count.
  std::optional<Shortfall> of(const Vdi& entry, std::uint64_t since) {
    const Redundancy wanted = redundancy_of(entry.copies, entry.policy);
    const auto first = std::ranges::upper_bound(epochs_, since, {}, &EpochZones::end);
    const std::uint8_t available = fewest_since(wanted)[static_cast<std::size_t>(first - epochs_.begin())];
    return available < wanted.size() ? std::optional(Shortfall{wanted, available, entry.pool}) : std::nullopt;
  }

 private:
  // For each epoch, the fewest copies in it or any later one.
  const std::vector<std::uint8_t>& fewest_since(Redundancy wanted) {
    std::vector<std::uint8_t>& fewest = fewest_[{wanted.data, wanted.parity}];
    if (!fewest.empty()) return fewest;
    fewest.assign(epochs_.size() + 1, wanted.size());
    for (std::size_t i = epochs_.size(); i-- > 0;) {
      const std::size_t placed = std::min<std::size_t>(wanted.size(), epochs_[i].all);
      std::size_t left = placed - std::min(placed, epochs_[i].impaired);
      // Past writes were acknowledged by enough nodes to read them, and a restart alone makes no object unreadable.
      const std::size_t readable = epochs_[i].all_present ? wanted.data : placed - std::min(placed, epochs_[i].away);
      if (i + 1 < epochs_.size()) left = std::max(left, std::min<std::size_t>(readable, wanted.data));
      fewest[i] = std::min(static_cast<std::uint8_t>(left), fewest[i + 1]);
    }
    return fewest;
  }

  std::vector<EpochZones> epochs_;
  std::map<std::pair<std::uint8_t, std::uint8_t>, std::vector<std::uint8_t>> fewest_;
};

// The one that survives fewer further failures; on a tie, the first.
std::optional<Shortfall> worse_shortfall(const std::optional<Shortfall>& a, const std::optional<Shortfall>& b) {
  if (!a || !b) return a ? a : b;
  return b->available - b->wanted.data < a->available - a->wanted.data ? b : a;
}

class Shortfalls {
 public:
  Shortfalls(const State& state, Horizon horizon) : state_(state), horizon_(horizon), ancestors_(state, std::nullopt) {}

  bool are_possible() {
    return std::ranges::any_of(state_.kinds(), [&](const Vdi* entry) { return since(*entry, 0).has_value(); });
  }
  std::optional<Shortfall> operator()(const Vdi& vdi) {
    // An entry that never had an owner holds no data for its children.
    const auto pass_on = [&](const Vdi& entry, const std::optional<Shortfall>& shared) {
      return entry.owner != 0 ? worse_shortfall(own(entry), shared) : shared;
    };
    const std::optional<Shortfall> worst = worse_shortfall(own(vdi), ancestors_.inherited_by(vdi, pass_on));
    const Vdi* successor = state_.find(vdi.successor);
    return successor ? worse_shortfall(worst, own(*successor)) : worst;
  }

 private:
  std::optional<Shortfall> since(const Vdi& entry, std::uint64_t index) {
    return counters_.try_emplace(entry.pool, state_, entry.pool, horizon_).first->second.of(entry, index);
  }
  std::optional<Shortfall> own(const Vdi& entry) {
    return since(entry, std::max(entry.created_index, clean_period(state_, entry.pool, ObjectRange::of(entry.vid))));
  }

  const State& state_;
  Horizon horizon_;
  std::map<PoolId, CopyCounter> counters_;
  AncestorFold<std::optional<Shortfall>> ancestors_;
};

// --- Why

constexpr std::size_t named_per_cause = 4, bytes_per_cause = 160;

// Ordered by address, so that the same nodes always give the same text.
std::vector<const Member*> members_by_address(const State& state) {
  std::vector<const Member*> members;
  members.reserve(state.members.size());
  for (const auto& [id, member] : state.members) members.push_back(&member);
  std::ranges::stable_sort(members, {}, [](const Member* member) { return member->address; });
  return members;
}

std::string zones_needed_text(const Pool& pool, Redundancy wanted) {
  const std::string size = std::to_string(wanted.size());
  if (wanted.size() == 1) return "1 copy needs " + domains_text(pool, 1);
  return size + (wanted.coded() ? " strips need " : " copies need ") + domains_text(pool, wanted.size());
}

// Causes that remain when every node is up.
std::vector<Cause> layout_causes(const State& state, const Pool& pool, Redundancy wanted) {
  std::map<std::string, NameList> zones;
  NameList others(named_per_cause, bytes_per_cause);
  std::size_t storing = 0;
  bool can_undrain = false, lacks_drive = false;
  for (const Member* member : members_by_address(state)) {
    if (member->vnodes > 0 && !has_class_of(pool, *member)) continue;
    const std::string address = node_text(*member);
    if (lacks_domain(pool, *member)) {
      others.add(address + " has no " + pool.domain);
    } else if (is_storage_node(state, *member)) {
      ++storing;
      zones.try_emplace(domain_of(pool, *member), named_per_cause, bytes_per_cause).first->second.add(address);
    } else if (member->vnodes == 0) {
      others.add(address + (member->witness ? " is a witness" : " is a gateway"));
    } else if (member->lacks_drives) {
      others.add(address + " has no data drive");
      lacks_drive = true;
    } else if (member->draining) {
      others.add(address + (state.is_drained(member->id) ? " is drained" : " is being drained"));
      can_undrain = can_undrain || member->up;
    }
  }
  std::vector<Cause> causes;
  if (zones.size() >= wanted.size()) return causes;
  if (storing > zones.size()) {
    NameList shared(2);
    for (const auto& [zone, nodes] : zones)
      if (nodes.count() > 1) shared.add("nodes " + nodes.text() + " share " + pool.domain + " " + zone);
    causes.push_back({Cause::Kind::shared_zone, shared.text(),
                      pool.domain == zone_domain
                          ? "restart nodes that share a zone with different --zone values"
                          : "move a node to another " + pool.domain + " and update its --location"});
  }
  if (storing < wanted.size())
    causes.push_back({Cause::Kind::too_few_nodes,
                      (storing == 0   ? "no node stores data"
                       : storing == 1 ? "only 1 node stores data"
                                      : "only " + std::to_string(storing) + " nodes store data") +
                          in_pool_text(state, pool) + (others.count() > 0 ? " (" + others.text() + ")" : ""),
                      (lacks_drive ? "add a drive with `dog drive add`, or " : "") + how_to_add_domain(pool) +
                          (can_undrain ? ", or cancel a drain with `dog node undrain`" : "")});
  else
    causes.back().remedy += ", or " + how_to_add_domain(pool);
  causes.back().text += "; " + zones_needed_text(pool, wanted);
  return causes;
}

// A node that is down matters while it is on the ring, and afterwards if no other zone can take its copies.
std::vector<Cause> absence_causes(const State& state, const Pool& pool, Redundancy wanted) {
  const EpochRecord ring = pool_view(state.epochs.back(), pool.id);
  std::set<std::string> zones;
  for (const auto& [id, member] : state.members)
    if (ring_member_of(ring, id)) zones.insert(domain_of(pool, member));
  const std::vector<NodeId> awaited = state.missing();
  NameList down(named_per_cause, bytes_per_cause), bypassed(named_per_cause, bytes_per_cause);
  for (const Member* member : members_by_address(state)) {
    if (!is_in_pool(pool, *member)) continue;
    if (const RingMember* placed = ring_member_of(ring, member->id)) {
      if (!placed->up) (member->up ? bypassed : down).add(node_text(*member));
    } else if (std::ranges::binary_search(awaited, member->id) ||
               (zones.size() < wanted.size() && !zones.contains(domain_of(pool, *member)) &&
                is_storage_node(state, *member))) {
      down.add(node_text(*member));
    }
  }
  std::vector<Cause> causes;
  if (down.count() > 0)
    causes.push_back({Cause::Kind::nodes_down, down.counted("node is", "nodes are") + " down (" + down.text() + ")",
                      "start the missing nodes, or replace them"});
  if (bypassed.count() > 0)
    causes.push_back(
        {Cause::Kind::out_of_write_path,
         bypassed.counted("node is", "nodes are") + " up but out of the write path (" + bypassed.text() + ")",
         "check the drives and links of the nodes that are out of the write path"});
  return causes;
}

}  // namespace

std::string to_string(const Shortfall& shortfall) {
  const char* unit = shortfall.wanted.coded() ? " strips" : shortfall.wanted.size() == 1 ? " copy" : " copies";
  return std::to_string(shortfall.available) + " of " + std::to_string(shortfall.wanted.size()) + unit;
}

ShortfallFinder shortfall_finder(const State& state, Horizon horizon) {
  if (!state.formatted || state.epochs.empty()) return {};
  Shortfalls shortfalls(state, horizon);
  return shortfalls.are_possible() ? ShortfallFinder(std::move(shortfalls)) : nullptr;
}

std::map<Vid, Shortfall> degraded_vdis(const State& state, Horizon horizon, Vid first, std::size_t most) {
  return find_entries(state, shortfall_finder(state, horizon), first, most);
}

std::size_t usable_zones(const State& state, const Pool& pool) {
  return count_domains(state.members, pool,
                       [&](const Member& member) { return member.up && is_storage_node(state, member); });
}

std::vector<Cause> causes_of_degradation(const State& state, const Pool& pool, Redundancy wanted, Horizon horizon) {
  if (state.epochs.empty()) return {};
  std::vector<Cause> causes = layout_causes(state, pool, wanted);
  for (Cause& cause : absence_causes(state, pool, wanted)) causes.push_back(std::move(cause));
  if (horizon == Horizon::after_recovery || is_clean(state, pool.id)) return causes;
  NameList damaged(named_per_cause, bytes_per_cause);
  for (const Member* member : members_by_address(state))
    if (state.storage_losses.contains(member->id) && is_in_pool(pool, *member)) damaged.add(node_text(*member));
  if (damaged.count() > 0)
    causes.push_back({Cause::Kind::storage_lost,
                      damaged.counted("node has", "nodes have") + " lost a drive or writes (" + damaged.text() + ")",
                      {}});
  if (state.recovery_off)
    causes.push_back({Cause::Kind::recovery_off, "recovery is disabled", "run `dog cluster recover enable`"});
  else
    causes.push_back({Cause::Kind::recovering, "recovery has not finished", {}});
  return causes;
}

std::string explain(const std::vector<Cause>& causes) {
  std::string text, remedies;
  for (const Cause& cause : causes) {
    text += (text.empty() ? "" : "; ") + cause.text;
    if (!cause.remedy.empty()) remedies += (remedies.empty() ? ". To fix this, " : "; ") + cause.remedy;
  }
  return text + remedies;
}

std::string why_unavailable(const State& state, const Vdi& vdi) {
  std::map<PoolId, const Vdi*> widest{{vdi.pool, &vdi}};
  if (const Vdi* next = state.find(vdi.successor); next && (next->pool != vdi.pool || next->copies > vdi.copies))
    widest[next->pool] = next;
  for (const Vdi* above = state.find(vdi.parent); above; above = state.find(above->parent))
    widest.try_emplace(above->pool, above);
  for (const auto& [pool, entry] : widest) {
    const auto causes = causes_of_degradation(state, state.pools.at(pool), redundancy_of(entry->copies, entry->policy),
                                              Horizon::after_recovery);
    if (!causes.empty()) return explain(causes);
  }
  return "all its nodes are up, but one was busy or did not reply in time";
}

}  // namespace sd::cluster
