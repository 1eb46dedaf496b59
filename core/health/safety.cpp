#include "core/health/safety.hpp"

#include <algorithm>
#include <optional>
#include <set>

#include "core/api/size_text.hpp"
#include "core/base/name_list.hpp"
#include "core/base/sim_bug.hpp"
#include "core/cluster/degradation.hpp"
#include "core/cluster/domains.hpp"
#include "core/cluster/drain.hpp"
#include "core/cluster/min_copies.hpp"
#include "core/cluster/redundancy.hpp"
#include "core/health/wait_finder.hpp"
#include "core/space/writable_space.hpp"

namespace sd::client {

namespace safety {

using cluster::Member;
using cluster::State;
using cluster::Vdi;
using Kind = cluster::Reservation::Kind;
using Nodes = std::set<NodeId>;

State with_nodes_down(State state, const Nodes& nodes) {
  cluster::Remove remove;
  for (const NodeId id : nodes)
    if (state.is_up(id)) remove.with.emplace_back(id, state.member(id)->incarnation);
  state.apply(state.applied + 1, {0, 0, 0, std::move(remove)});
  return state;
}

bool precedes(const cluster::Reservation& reservation, const SafetyContext& context) {
  return reservation.since < context.reserved_before && !SD_BUG(safety_ignores_reservations);
}

// The state once the drains that others have reserved have begun. Nothing if there is no such drain.
std::optional<State> with_reserved_drains(const SafetyContext& context, const SafetyQuery& query) {
  std::optional<State> state;
  for (const auto& [id, reservation] : context.state.reservations) {
    if (reservation.kind != Kind::drain || !precedes(reservation, context)) continue;
    if (query.intent == Intent::drain && std::ranges::count(query.nodes, id) > 0) continue;
    if (!state) state = context.state;
    state->apply(state->applied + 1, {0, 0, 0, cluster::Drain{id, true}});
  }
  return state;
}

// What the requests of a VDI meet in one state.
class Outlook {
 public:
  enum class Trouble : std::uint8_t { none, below_minimum, unreachable };

  explicit Outlook(const State& state)
      : state_(state), waits_(state), shortfall_(shortfall_finder(state, cluster::Horizon::now)) {}

  Trouble of(const Vdi& vdi) {
    if (waits_.missing_data(vdi)) return Trouble::unreachable;
    if (!vdi.is_disk()) return Trouble::none;
    // Recovery may not have restored all copies yet, although new writes would get enough.
    const std::uint8_t spare = spare_replicas(state_, vdi);
    const auto left = spare > 0 && shortfall_ ? shortfall_(vdi) : std::nullopt;
    const bool has_too_few = left && left->available < cluster::min_replicas(left->wanted, spare);
    return has_too_few || waits_.below_minimum(vdi) ? Trouble::below_minimum : Trouble::none;
  }

 private:
  const State& state_;
  WaitFinder waits_;
  cluster::ShortfallFinder shortfall_;
};

class Judge {
 public:
  Judge(const SafetyContext& context, const State& state, const SafetyQuery& query)
      : context_(context), state_(state), query_(query), asked_(query.nodes.begin(), query.nodes.end()) {
    for (const NodeCondition& each : query.conditions) conditions_[each.id] = each;
    for (const auto& [id, member] : state_.members)
      if (!asked_.contains(id)) consider(member);
  }

  SafetyReport run() {
    if (query_.intent == Intent::drain) {
      for (const NodeId id : asked_) weigh_drain(*state_.member(id));
    } else if (std::ranges::any_of(asked_, [&](NodeId id) { return state_.is_up(id); })) {
      if (query_.intent == Intent::unplug || keeps_majority()) weigh_data();
    }
    return std::move(report_);
  }

 private:
  void consider(const Member& member) {
    const auto reserved = state_.reservations.find(member.id);
    const bool is_reserved = reserved != state_.reservations.end() && precedes(reserved->second, context_) &&
                             reserved->second.kind != Kind::drain;
    const NodeCondition& condition = conditions_[member.id];
    const auto note = [&](const char* why, bool votes) {
      report_.away.push_back(short_node_text(member) + " " + why);
      without_copies_.insert(member.id);
      if (!votes) without_votes_.insert(member.id);
    };
    if (!member.up || std::ranges::count(context_.gone, member.id) > 0) return note("is down", false);
    if (condition.is_silent) return note("does not reply", false);
    if (is_reserved && reserved->second.kind == Kind::maintenance) return note("is in maintenance", false);
    if (is_reserved && reserved->second.kind == Kind::stop) return note("is about to be stopped", false);
    if (is_reserved) return note("is about to drop a drive", true);
    if (condition.lacks_space && query_.intent != Intent::drain) note("lacks free space", true);
  }

  void name_at_risk(const Vdi& vdi, NameList& list) {
    list.add(cluster::in_quotes(vdi.full_name()));
    if (++report_.vdi_count <= SafetyReport::max_vdis) report_.vdis.push_back(vdi.full_name());
  }

  bool keeps_majority() {
    const auto votes = static_cast<std::size_t>(std::ranges::count_if(context_.voters, [&](NodeId id) {
      return state_.member(id) && !asked_.contains(id) && !without_votes_.contains(id);
    }));
    if (2 * votes > context_.voters.size()) return true;
    NameList all;
    for (const auto& [name, vid] : state_.live_disks()) name_at_risk(*state_.find(vid), all);
    report_.risks.push_back({"votes", std::to_string(votes) + " of " + std::to_string(context_.voters.size()) +
                                          " voters would be left, which is no majority, so all I/O would stop" +
                                          (all.count() == 0 ? "" : ": " + all.text())});
    return false;
  }

  bool is_stored_on_asked(const Vdi& vdi) const {
    return std::ranges::any_of(asked_,
                               [&](NodeId id) { return is_in_pool(state_.pools.at(vdi.pool), *state_.member(id)); });
  }

  void weigh_data() {
    const State before = with_nodes_down(state_, without_copies_), after = with_nodes_down(before, asked_);
    if (std::ranges::any_of(asked_, [&](NodeId id) { return after.is_up(id); }))
      return report_.risks.push_back({"unknown", "too many changes are waiting for recovery"});
    Outlook now(before), then(after);
    NameList unreachable, below_minimum;
    for (const auto& [vid, vdi] : after.vdis) {
      const auto trouble = vdi.is_disk() || vdi.is_snapshot() ? then.of(vdi) : Outlook::Trouble::none;
      if (trouble == Outlook::Trouble::none || (trouble == now.of(*before.find(vid)) && !is_stored_on_asked(vdi)))
        continue;
      name_at_risk(vdi, trouble == Outlook::Trouble::unreachable ? unreachable : below_minimum);
    }
    const std::string recovery = state_.epochs.size() > 1 ? " (recovery has not finished)" : "";
    if (unreachable.count() > 0)
      report_.risks.push_back({"data", "data of " + unreachable.counted("VDI", "VDIs") +
                                           " would have no running copy: " + unreachable.text() + recovery});
    if (below_minimum.count() > 0 && !SD_BUG(safety_ignores_minimum))
      report_.risks.push_back({"min-copies", below_minimum.counted("VDI", "VDIs") +
                                                 " would fall below min-copies: " + below_minimum.text() + recovery});
  }

  // A node that is down has nothing to move.
  void weigh_drain(const Member& member) {
    if (const cluster::Pool* pool = shortage_without(state_, member).pool)
      return name_pool(*pool, "domains", domain_shortage_text(state_, *pool));
    for (const auto& [id, pool] : state_.pools) {
      if (!member.up || !member.has_share() || !is_in_pool(pool, member) || !widest_entry(state_, id)) continue;
      const auto has_share = [&, &each = pool](NodeId other) {
        return state_.member(other)->has_share() && is_in_pool(each, *state_.member(other));
      };
      if (std::ranges::any_of(without_copies_, has_share))
        name_pool(pool, "copies", "objects that move to an absent node would lose a copy until it is back");
      else
        weigh_space(pool);
    }
  }

  // The data of the nodes that leave shows how much the pool holds, and so how much each of the others gets.
  void weigh_space(const cluster::Pool& pool) {
    std::vector<RingNode> before, after;
    Nodes leaving;
    cluster::DomainNumbers number;
    for (const auto& [id, member] : state_.members) {
      const bool leaves = member.up && (asked_.contains(id) || (member.draining && !state_.is_drained(id)));
      if (!is_in_pool(pool, member) || !(leaves || member.has_share())) continue;
      before.push_back({id, number(domain_of(pool, member)), member.vnodes});
      leaves ? void(leaving.insert(id)) : after.push_back(before.back());
    }
    if (after.empty()) return name_pool(pool, "domains", domain_shortage_text(state_, pool));
    const Redundancy redundancy = requested_redundancy(*widest_entry(state_, pool.id));
    const Spread from(before, redundancy), to(after, redundancy);
    constexpr std::uint64_t sample = std::uint64_t{1} << 30;
    std::uint64_t used = 0, used_per_sample = 0;
    for (const NodeId id : leaving) {
      used += conditions_[id].used;
      used_per_sample += from.stored_on(id, sample);
    }
    NameList crowded(3);
    for (const RingNode& node : after) {
      const std::uint64_t had = from.stored_on(node.id, sample), gets = std::max(had, to.stored_on(node.id, sample));
      const auto more = static_cast<std::uint64_t>(static_cast<unsigned __int128>(used) * (gets - had) /
                                                   std::max<std::uint64_t>(used_per_sample, 1));
      if (const std::uint64_t room = conditions_[node.id].room; more > room)
        crowded.add(short_node_text(*state_.member(node.id)) + " would get about " + format_size(more) + " and has " +
                    format_size(room));
    }
    if (crowded.count() > 0)
      name_pool(pool, "space",
                "the other nodes lack free space, besides the reserve for client writes: " + crowded.text());
  }

  void name_pool(const cluster::Pool& pool, const char* kind, const std::string& text) {
    NameList vdis;
    for (const auto& [name, vid] : state_.live_disks())
      if (state_.find(vid)->pool == pool.id) name_at_risk(*state_.find(vid), vdis);
    report_.risks.push_back({kind, text + (vdis.count() == 0 ? "" : ". This concerns " + vdis.text())});
  }

  const SafetyContext& context_;
  const State& state_;
  const SafetyQuery& query_;
  Nodes asked_, without_votes_, without_copies_;
  std::map<NodeId, NodeCondition> conditions_;
  SafetyReport report_;
};

}  // namespace safety

SafetyReport judge_safety(const SafetyContext& context, const SafetyQuery& query) {
  const std::optional<cluster::State> drained = safety::with_reserved_drains(context, query);
  return safety::Judge(context, drained ? *drained : context.state, query).run();
}

std::string domain_shortage_text(const cluster::State& state, const cluster::Pool& pool) {
  return "too few " + pool.domain + "s would remain for the required copies" + in_pool_text(state, pool) + "; " +
         how_to_add_domain(pool) + (pool.domain == node_domain ? "" : " or in the same one") +
         " first, or lower the redundancy of the " +
         (state.pools.size() == 1 ? "cluster (`dog cluster alter-copy`)" : "pool (`dog pool set`)") +
         " and of its VDIs (`dog vdi alter-copy`)" +
         (state.level >= operations_level ? ". `dog node drain --force` keeps fewer copies of replicated VDIs" : "");
}

}  // namespace sd::client
