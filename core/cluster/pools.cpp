#include "core/cluster/pools.hpp"

#include <algorithm>
#include <set>

#include "core/base/name_list.hpp"
#include "core/cluster/domains.hpp"
#include "core/cluster/perform.hpp"
#include "core/cluster/redundancy.hpp"

namespace sd::cluster {

namespace pool_rules {

// Its `copies` and `policy` are set even if it is the default pool.
Pool after(const State& state, const SetPool& set) {
  Pool pool = set.create ? state.pools.at(default_pool) : *find_pool(state, set.name);
  if (set.create) pool.copy_limit = 0;
  const Redundancy redundancy =
      set.copies == 0 && set.policy == 0 ? default_redundancy(state, pool) : redundancy_of(set.copies, set.policy);
  if (set.create) {
    while (state.pools.contains(pool.id)) ++pool.id;
    pool.name = set.name;
    pool.node_class = any_class;
    pool.quota = 0;
    pool.durable_writes = false;
  }
  pool.copies = redundancy.size();
  pool.policy = redundancy.policy();
  if (!set.node_class.empty()) pool.node_class = lower_case_label(set.node_class);
  if (!set.domain.empty()) pool.domain = lower_case_label(set.domain);
  if (set.quota != 0) pool.quota = set.quota == SetPool::no_quota ? 0 : set.quota;
  if (set.durable_writes) pool.durable_writes = *set.durable_writes;
  return pool;
}

std::string listed(const std::set<std::string>& words) {
  NameList list(12);
  for (const std::string& word : words) list.add(word);
  return list.text();
}

Objection syntax_objection(const SetPool& set) {
  std::string problem = word_problem("a pool name", set.name);
  if (problem.empty() && !set.node_class.empty()) problem = word_problem("a class", set.node_class);
  if (problem.empty() && !set.domain.empty()) problem = word_problem("a failure domain, such as rack,", set.domain);
  if (set.copies > limits::max_copies)
    problem = "at most " + std::to_string(limits::max_copies) + " copies are possible";
  if (set.policy != 0 && !is_coded_policy(set.policy))
    problem = "use 2 to 15 data strips and 1 to 15 parity strips, as in 4:2";
  return {problem.empty() ? Status::ok : Status::invalid, problem};
}

Objection class_objection(const State& state, const Pool& pool) {
  std::set<std::string> classes;
  for (const auto& [id, member] : state.members) {
    if (has_class_of(pool, member)) return {};
    if (member.vnodes > 0 && !member.labels.node_class.empty()) classes.insert(member.labels.node_class);
  }
  return {Status::invalid, "no storage node has class " + in_quotes(pool.node_class) + "; " +
                               (classes.empty() ? "no node has a class yet" : "the classes are " + listed(classes)) +
                               ". Start nodes with `sheep --class " + pool.node_class +
                               "`, or use --class any for all nodes"};
}

NameList nodes_without_domain(const State& state, const Pool& pool) {
  NameList nodes;
  for (const auto& [id, member] : state.members)
    if (lacks_domain(pool, member) && is_storage_node(state, member)) nodes.add(short_node_text(member));
  return nodes;
}

std::size_t domains(const State& state, const Pool& pool) {
  return count_domains(state.members, pool, [&](const Member& member) { return is_storage_node(state, member); });
}

// A sentence that names the failure domains of which the pool's nodes span `needed`; empty if there is none.
std::string other_domains(const State& state, Pool pool, std::size_t needed) {
  std::set<std::string> kinds{std::string(zone_domain), std::string(node_domain)};
  for (const auto& [id, member] : state.members) {
    if (!has_class_of(pool, member) || !is_storage_node(state, member)) continue;
    for (std::string_view left = member.labels.location; !left.empty();) kinds.emplace(take_location_pair(left).key);
    break;  // a key must be in every location
  }
  std::erase_if(kinds, [&](const std::string& kind) {
    pool.domain = kind;
    return domains(state, pool) < needed || nodes_without_domain(state, pool).count() > 0;
  });
  return kinds.empty() ? "" : ". These values of --failure-domain would work: " + listed(kinds);
}

// `new_nodes`: the class or the domain changes, so the VDIs in the pool must fit as well.
Objection domain_objection(const State& state, const Pool& pool, bool new_nodes) {
  const Vdi* widest = new_nodes ? widest_entry(state, pool.id) : nullptr;
  const std::size_t needed = std::max<std::size_t>(pool.copies, widest ? widest->copies : 0);
  if (const NameList lacking = nodes_without_domain(state, pool); new_nodes && lacking.count() > 0)
    return {Status::invalid, "the location of " + lacking.counted("node", "nodes") + " (" + lacking.text() +
                                 ") has no " + in_quotes(pool.domain) + "; restart each with `sheep --location " +
                                 pool.domain + "=NAME`" + other_domains(state, pool, needed)};
  const std::size_t found = domains(state, pool);
  if (found >= needed) return {};
  const bool for_vdi = widest && widest->copies > found;
  const Redundancy wanted = for_vdi ? requested_redundancy(*widest) : redundancy_of(pool.copies, pool.policy);
  const std::string fewer = for_vdi ? ", or lower the redundancy of " + in_quotes(widest->full_name()) + " first"
                                    : ", or use --copies " + std::to_string(found);
  return {Status::not_enough_nodes, "pool " + in_quotes(pool.name) + " needs " + domains_text(pool, wanted.size()) +
                                        " for " + to_string(wanted) + ", and would have " + std::to_string(found) +
                                        "; " + how_to_add_domain(pool) +
                                        (needed > found + 1 ? " for each one that is missing" : "") +
                                        (found > 0 ? fewer : "") + other_domains(state, pool, needed)};
}

// Entries that are being purged need no ring.
void erase(State& state, std::uint64_t index, PoolId id) {
  for (auto& [vid, vdi] : state.vdis)
    if (vdi.pool == id) vdi.pool = default_pool;
  for (EpochRecord& epoch : state.epochs) {
    epoch.layouts.erase(id);
    epoch.continues.erase(id);
  }
  state.pools.erase(id);
  state.clean.erase(id);
  prune_history(state, index);
  state.pools_index = index;
}

}  // namespace pool_rules

const Pool* find_pool(const State& state, std::string_view name) {
  for (const auto& [id, pool] : state.pools)
    if (pool.name == name) return &pool;
  return nullptr;
}

Objection no_such_pool(const State& state, std::string_view name) {
  std::set<std::string> names;
  for (const auto& [id, pool] : state.pools) names.insert(pool.name);
  return {Status::not_found, "no pool " + (name.size() > max_label ? "has that name" : "is named " + in_quotes(name)) +
                                 "; the cluster has " + pool_rules::listed(names) + " (see `dog pool list`)"};
}

Redundancy default_redundancy(const State& state, const Pool& pool) {
  if (pool.id != default_pool) return redundancy_of(pool.copies, pool.policy);
  return redundancy_of(std::max<std::uint8_t>(state.copies, 1), state.policy);
}

const Pool* shared_pool(const State& state, const Vdi& vdi) {
  if (state.pools.size() == 1) return nullptr;
  for (const Vdi* each = state.find(vdi.parent); each; each = state.find(each->parent))
    if (each->owner != 0 && each->pool != vdi.pool) return &state.pools.at(each->pool);
  return nullptr;
}

Objection objection(const State& state, const SetPool& set) {
  if (Objection no = level_objection(state, set.durable_writes ? durable_writes_level : pools_level)) return no;
  if (Objection no = pool_rules::syntax_objection(set)) return no;
  const Pool* old = find_pool(state, set.name);
  if (!old && !set.create) return no_such_pool(state, set.name);
  for (const auto& [id, each] : state.pools)  // Swift ignores the case of a storage policy
    if (set.create && lower_case_label(each.name) == lower_case_label(set.name))
      return {Status::exists,
              "a pool named " + in_quotes(each.name) + " already exists; change it with `dog pool set`"};
  if (set.create && state.pools.size() >= max_pools)
    return {Status::no_space, "a cluster has at most " + std::to_string(max_pools) + " pools; delete one first"};
  const Pool pool = pool_rules::after(state, set);
  const bool new_nodes = !old || old->node_class != pool.node_class || old->domain != pool.domain;
  if (!new_nodes && set.copies == 0 && set.policy == 0) return {};
  if (Objection no = pool_rules::class_objection(state, pool); no && !set.node_class.empty()) return no;
  if (Objection no = pool_rules::domain_objection(state, pool, new_nodes)) return no;
  // During an outage, a change is allowed if it leaves the data no worse off.
  if (const Vdi* widest = old && new_nodes ? widest_entry(state, pool.id) : nullptr) {
    const std::size_t copies = std::min<std::size_t>(widest->copies, count_domains(state.members, *old, is_kept));
    if (Objection no = outage_objection(state, pool, copies)) return no;
  }
  return new_nodes ? layout_change_objection(state) : Objection{};
}

bool moves_data(const State& state, const SetPool& set) {
  const Pool pool = pool_rules::after(state, set);
  const EpochRecord& now = state.epochs.back();
  return widest_entry(state, pool.id) && layout_of(state, pool, now) != layout_of(state, state.pools.at(pool.id), now);
}

Result perform(State& state, std::uint64_t index, const SetPool& set) {
  if (const Objection no = objection(state, set)) return {no.status};
  Pool pool = pool_rules::after(state, set);
  if (pool.id == default_pool) {
    state.copies = std::exchange(pool.copies, 0);
    state.policy = std::exchange(pool.policy, 0);
  }
  // A new pool has no objects, so it can be treated as if it had always existed. That saves an epoch and its scan.
  if (set.create)
    for (EpochRecord& epoch : state.epochs) epoch.layouts[pool.id] = layout_of(state, pool, epoch);
  state.pools[pool.id] = pool;
  state.pools_index = index;
  begin_epoch_if_layout_changed(state, index);
  return {};
}

Objection objection(const State& state, const DeletePool& remove) {
  const Pool* pool = find_pool(state, remove.name);
  if (!pool) return no_such_pool(state, remove.name);
  if (pool->id == default_pool)
    return {Status::invalid, "the default pool cannot be deleted; change it with `dog pool set default`"};
  NameList vdis(4, 256), snapshots(4, 256), internal(4, 256), trash(4, 256), sharing(4, 256);
  for (const auto& [vid, vdi] : state.vdis) {
    if (vdi.deleting || vdi.pool != pool->id) continue;
    if (vdi.hidden) {
      for (const Vid child : state.children(vid))
        if (const Vdi& heir = *state.find(child); heir.pool != pool->id) sharing.add(in_quotes(heir.full_name()));
      continue;
    }
    NameList& kind = is_in_trash(vdi.name)      ? trash
                     : is_service_vdi(vdi.name) ? internal
                     : vdi.frozen != 0          ? snapshots
                                                : vdis;
    kind.add(in_quotes(vdi.full_name()));
  }
  if (!widest_entry(state, pool->id)) return {};
  std::string text = "pool " + in_quotes(pool->name) + " is in use";
  const auto tell = [&](const char* what, const NameList& names, const char* remedy) {
    if (names.count() > 0) text += std::string(". ") + what + ": " + names.text() + "; " + remedy;
  };
  tell("VDIs", vdis, "delete them, or move them with `dog vdi move NAME --pool POOL`");
  tell("Snapshots", snapshots, "delete them with `dog vdi delete NAME@TAG`");
  tell("VDIs of buckets or file systems", internal, "delete those buckets and file systems");
  tell("In the trash", trash, "see `dog trash purge`");
  tell("VDIs of other pools that share its data", sharing, "run `dog vdi flatten NAME`, or delete them");
  return {Status::invalid, text};
}

Result perform(State& state, std::uint64_t index, const DeletePool& remove) {
  if (const Objection no = objection(state, remove)) return {no.status};
  pool_rules::erase(state, index, find_pool(state, remove.name)->id);
  return {};
}

void reset_pools(State& state, std::uint64_t index) {
  while (state.pools.size() > 1) pool_rules::erase(state, index, state.pools.rbegin()->first);
  state.pools[default_pool] = {};
  for (auto& [id, member] : state.members) member.outside_default = false;
  for (EpochRecord& epoch : state.epochs)
    if (epoch.layouts.erase(default_pool) > 0) state.pools_index = index;
}

bool pools_are_consistent(const State& state) {
  for (const auto& [id, pool] : state.pools) {
    if (id >= max_pools || (pool.copies == 0) != (id == default_pool) || pool.copies > limits::max_copies) return false;
    if (pool.policy != 0 && !is_coded_policy(pool.policy)) return false;
  }
  for (const EpochRecord& epoch : state.epochs)
    for (const auto& [id, layout] : epoch.layouts)
      if (!state.pools.contains(id) || layout.domains.size() != epoch.members.size()) return false;
  return std::ranges::all_of(state.vdis, [&](const auto& each) { return state.pools.contains(each.second.pool); });
}

}  // namespace sd::cluster
