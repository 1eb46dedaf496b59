#include <algorithm>
#include <map>
#include <set>

#include "core/cluster/degradation.hpp"
#include "core/cluster/domains.hpp"
#include "core/cluster/min_copies.hpp"
#include "core/health/safety.hpp"
#include "sim/checkers/control_rules.hpp"
#include "sim/cluster_log/rules.hpp"

namespace sd::sim::cluster_log {
namespace node_rules {

using namespace cluster;

std::size_t fewest_acting(const Placement& placement, const Vdi& vdi) {
  std::size_t fewest = vdi.copies;
  for (std::uint32_t i = 0; i < vdi.objects(); ++i)
    fewest = std::min(fewest, placement.acting(vdi, Oid::data(vdi.vid, i)).size());
  return fewest;
}

std::string check_past(const Step& step) {
  for (const EpochRecord& was : step.before.epochs) {
    const auto is = std::ranges::find(step.after.epochs, was.epoch, &EpochRecord::epoch);
    if (is == step.after.epochs.end()) continue;
    if (!same_shares(was, *is)) return "the ring of a past epoch has changed";
    for (const auto& [pool, layout] : is->layouts)
      if (was.layouts.contains(pool) && was.layouts.at(pool) != layout) return "a pool of a past epoch has changed";
  }
  return "";
}

std::string check_labels(const Step& step) {
  std::set<std::string> names, classes;
  for (const auto& [id, member] : step.before.members) classes.insert(member.labels.node_class);
  const Pool& pool = step.after.pools.at(default_pool);
  for (const auto& [id, member] : step.after.members) {
    const NodeLabels& labels = member.labels;
    if (!labels.name.empty() && !names.insert(labels.name).second) return "two members are named " + labels.name;
    const bool has_new_class = !labels.node_class.empty() && !classes.contains(labels.node_class);
    if (step.before.formatted && !step.before.member(id) && has_new_class && pool.node_class.empty() &&
        is_in_pool(pool, member))
      return "the default pool takes a node of a class that it did not have";
  }
  return "";
}

// Whether the object, which the member has served, can do without it.
std::string check_spared(const Step& step, NodeId id, const Vdi& vdi, Oid oid) {
  const Redundancy redundancy = vdi.redundancy(oid);
  const PoolPlacement& pool = step.placement.of(vdi.pool);
  for (const Placement::Period& period : pool.history(step.after, oid)) {
    const ActingSet acting = period.acting(oid, redundancy.size());
    if (std::ranges::count(acting, id) == 0) continue;
    const auto left = std::ranges::count_if(acting, [&](NodeId each) {
      return step.after.is_up(each, period.incarnation(each)) && !step.after.member(each)->sidelined;
    });
    if (left < redundancy.data) return "a member is sidelined although recovery needs it";
    if (period.record.log_index == current_period(step.before, vdi.pool) &&
        pool.acting(oid, redundancy.size()).size() < min_replicas(redundancy, 1))
      return "a member is sidelined although writes then survive no failure";
  }
  return "";
}

std::string check_sideline(const Step& step) {
  const auto* sideline = step.accepted<Sideline>();
  if (!sideline || step.before.member(sideline->id)->sidelined) return "";
  if (step.before.level >= operations_level && !leaves_when_full(step.before, sideline->id))
    return "a member that can be spared would block writes with a full journal";
  const Probation &was = step.before.member(sideline->id)->probation, &is = step.after.member(sideline->id)->probation;
  if (was.slowdowns > 0 && is.strikes() < 6 && readmission_delay(is, 1, false) <= readmission_delay(was, 1, false))
    return "a member that is slow again does not wait longer";
  for (const auto& [name, vid] : step.after.live_disks())
    for (std::uint32_t i = 0; i < step.after.find(vid)->objects(); ++i)
      if (auto wrong = check_spared(step, sideline->id, *step.after.find(vid), Oid::data(vid, i)); !wrong.empty())
        return wrong;
  return "";
}

std::string check_shortfall(const Step& step) {
  if (step.after.epoch() == step.before.epoch()) return "";
  const ShortfallFinder finder = shortfall_finder(step.after, Horizon::after_recovery);
  for (const auto& [name, vid] : step.after.live_disks()) {
    const Vdi& vdi = *step.after.find(vid);
    if (vdi.parent != 0 || vdi.successor != 0) continue;  // the finder may speak of another entry
    const auto shortfall = finder ? finder(vdi) : std::nullopt;
    if (fewest_acting(step.placement, vdi) < (shortfall ? shortfall->available : vdi.copies))
      return name + " has fewer replicas than is reported";
  }
  return "";
}

std::string check_safe_stop(const Step& step) {
  const auto* remove = step.accepted<Remove>();
  if (!remove || !remove->with.empty() || !step.before.formatted) return "";
  const auto is_below_floor = [&](const Placement& placement, const State& state, Vid vid) {
    return fewest_acting(placement, *state.find(vid)) < min_replicas(state, *state.find(vid));
  };
  for (const auto& [name, vid] : step.after.live_disks()) {
    if (step.after.find(vid)->successor != 0 || !is_below_floor(step.placement, step.after, vid) ||
        is_below_floor(Placement(step.before), step.before, vid))
      continue;
    if (client::judge_safety({step.before, {}}, {client::Intent::unplug, {remove->id}}).risks.empty())
      return "a stop that was called safe blocks the writes of " + name;
  }
  return "";
}

// Losing a rack must leave a majority, so the members of one rack count as one domain.
std::string check_voter_domains(const Step& step) {
  const State& state = step.after;
  const auto separates_racks = [](const auto& each) { return each.second.domain == "rack"; };
  if (!step.command.is<SetPool, SetLabels, Join>() || std::ranges::none_of(state.pools, separates_racks)) return "";
  const std::map<NodeId, std::uint32_t> domains = voter_domains(state);
  std::map<std::string_view, std::set<std::uint32_t>> of_racks;
  for (const auto& [id, member] : state.members)
    of_racks[location_value(member.labels.location, "rack")].insert(domains.empty() ? member.zone : domains.at(id));
  const auto is_split = [](const auto& each) { return each.second.size() > 1; };
  return of_racks.size() >= 3 && std::ranges::any_of(of_racks, is_split) ? "the voters may all be in one rack" : "";
}

}  // namespace node_rules

std::string check_nodes(const Step& step) {
  using namespace node_rules;
  for (const auto rule :
       {check_past, check_labels, check_sideline, check_shortfall, check_safe_stop, check_voter_domains})
    if (std::string wrong = rule(step); !wrong.empty()) return wrong;
  return check_members(step.before, step.after);
}

std::string check_founding(const cluster::State& before, const cluster::State& after,
                           const cluster::Founding& founding) {
  if (!founding.others_may_have_served || before.level < disasters_level) return "";
  for (const auto& [id, member] : before.members) {
    if (id == founding.founder || std::ranges::count(founding.survivors, id) > 0 || !member.has_share()) continue;
    const auto has_it = [&](const auto& each) { return is_in_pool(each.second, member); };
    if (std::ranges::none_of(before.pools, has_it)) continue;  // it stores nothing
    bool may_have_written = false;
    for (const cluster::EpochRecord& epoch : after.epochs) {
      const auto then = std::ranges::find(epoch.members, id, &cluster::RingMember::id);
      if (epoch.epoch <= before.epoch() || then == epoch.members.end() || !then->up) continue;
      may_have_written = true;
      if (then->incarnation == member.incarnation && std::ranges::count(founding.needed, id) == 0)
        return "a node that may have been away vouches for the time after the log ends";
    }
    if (!may_have_written) return "a forced recovery ignores what a lost node may have written";
  }
  return "";
}

}  // namespace sd::sim::cluster_log
