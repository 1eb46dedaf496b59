#include "core/cluster/domains.hpp"

#include <algorithm>
#include <set>

#include "core/base/sim_bug.hpp"
#include "core/cluster/copy_limit.hpp"

namespace sd::cluster {

bool is_storage_node(const State& state, const Member& member) {
  if (member.vnodes == 0 || member.draining || member.lacks_drives || state.is_replaced(member)) return false;
  // Until its lease ends, a replaced node is up beside its successor. Only one of them counts.
  return state.level < one_node_per_address_level ||
         std::none_of(
             state.members.begin(), state.members.lower_bound(member.id),
             [&](const auto& other) { return is_kept(other.second) && other.second.address == member.address; });
}

bool has_class_of(const Pool& pool, const Member& member) {
  if (member.vnodes == 0) return false;
  if (pool.node_class.empty()) return !member.outside_default;
  return pool.node_class == any_class || pool.node_class == member.labels.node_class || SD_BUG(pool_ignores_class);
}

std::string domain_of(const Pool& pool, const Member& member) {
  if (!has_class_of(pool, member)) return {};
  if (pool.domain == zone_domain) return std::to_string(member.zone);
  if (pool.domain == node_domain || SD_BUG(rack_ignored)) return id_text(member.id);
  return std::string(location_value(member.labels.location, pool.domain));
}

std::size_t count_domains(const Members& members, const Pool& pool, const std::function<bool(const Member&)>& counts) {
  std::set<std::string> domains;
  for (const auto& [id, member] : members)
    if (counts(member)) domains.insert(domain_of(pool, member));
  return domains.size() - domains.count({});
}

const Vdi* widest_entry(const State& state, PoolId pool) {
  const Vdi* widest = nullptr;
  for (const Vdi* vdi : state.kinds())
    if (vdi->pool == pool && (!widest || vdi->copies > widest->copies)) widest = vdi;
  return widest;
}

std::size_t domains_needed(const State& state, const Pool& pool) {
  std::uint8_t needed = expected_redundancy(pool, default_redundancy(state, pool)).size();
  for (const Vdi* vdi : state.kinds())
    if (vdi->pool == pool.id)
      needed = std::max(needed, expected_redundancy(pool, redundancy_of(vdi->copies, vdi->policy)).size());
  return needed;
}

Objection outage_objection(const State& state, const Pool& pool, std::size_t copies) {
  const std::size_t running = count_domains(state.members, pool, is_kept);
  if (running >= copies) return {};
  return {Status::not_enough_nodes, "the data needs " + domains_text(pool, copies) + " in pool " +
                                        in_quotes(pool.name) + ", but nodes can take it in only " +
                                        std::to_string(running) + "; start the missing nodes first"};
}

// Nodes without the key count as one domain, because they may be anywhere.
std::map<NodeId, std::uint32_t> voter_domains(const State& state) {
  std::map<NodeId, std::uint32_t> best;
  std::set<std::string_view> seen{zone_domain, node_domain};
  std::uint32_t fewest = UINT32_MAX;
  for (const auto& [pool_id, pool] : state.pools) {
    if (!seen.insert(pool.domain).second || SD_BUG(rack_voters_by_zone)) continue;
    DomainNumbers number;
    std::map<NodeId, std::uint32_t> domains;
    std::uint32_t count = 0;
    for (const auto& [id, member] : state.members) {
      domains[id] = number("=" + std::string(location_value(member.labels.location, pool.domain)));
      count = std::max(count, domains[id]);
    }
    if (count < 3 || count >= fewest) continue;
    fewest = count;
    best = std::move(domains);
  }
  std::map<std::uint32_t, std::uint32_t> zone_of;
  std::set<std::uint32_t> zones;
  for (const auto& [id, domain] : best) {
    const std::uint32_t zone = state.member(id)->zone;
    if (zone_of.try_emplace(domain, zone).first->second != zone) return best;
    zones.insert(zone);
  }
  if (zones.size() >= 3)
    for (auto& [id, domain] : best) domain = zone_of.at(domain);
  return best;
}

PoolLayout layout_of(const State& state, const Pool& pool, const EpochRecord& epoch) {
  PoolLayout layout;
  DomainNumbers number;
  for (const RingMember& placed : epoch.members) {
    const Member* member = state.member(placed.id);
    layout.domains.push_back(number(member ? domain_of(pool, *member) : ""));
  }
  return layout;
}

std::map<PoolId, PoolLayout> layouts_of(const State& state, const EpochRecord& epoch) {
  std::map<PoolId, PoolLayout> layouts;
  for (const auto& [id, pool] : state.pools) layouts[id] = layout_of(state, pool, epoch);
  if (layouts.at(default_pool) == layout_of(state, all_nodes_by_zone(), epoch)) layouts.erase(default_pool);
  return layouts;
}

EpochRecord pool_view(const EpochRecord& epoch, PoolId pool) {
  EpochRecord view{epoch.epoch, epoch.period(pool), {}};
  const auto layout = epoch.layouts.find(pool);
  if (layout == epoch.layouts.end()) {
    if (pool == default_pool) view.members = epoch.members;
    return view;
  }
  for (std::size_t i = 0; i < epoch.members.size(); ++i)
    if (const std::uint16_t domain = layout->second.domains[i]; domain != 0)
      view.members.emplace_back(epoch.members[i]).zone = domain;
  return view;
}

std::string domains_text(const Pool& pool, std::size_t count) {
  return std::to_string(count) + " " + pool.domain + (count == 1 || pool.domain.ends_with('s') ? "" : "s");
}

std::string how_to_add_domain(const Pool& pool) {
  const bool all_classes = pool.node_class.empty() || pool.node_class == any_class;
  return "add a storage node" + (all_classes ? "" : " of class " + pool.node_class) +
         (pool.domain == node_domain ? "" : " in a new " + pool.domain);
}

std::string in_pool_text(const State& state, const Pool& pool) {
  return state.pools.size() == 1 ? "" : " in pool " + in_quotes(pool.name);
}

}  // namespace sd::cluster
