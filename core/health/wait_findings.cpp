#include "core/health/wait_findings.hpp"

#include <algorithm>
#include <map>

#include "core/api/protocol.hpp"
#include "core/cluster/domains.hpp"
#include "core/health/pool_findings.hpp"

namespace sd::client {

namespace wait_texts {

std::string cause_of(const cluster::State& state, cluster::PoolId pool, Redundancy wanted) {
  if (!state.pools.contains(pool)) return {};
  const auto causes = causes_of_degradation(state, state.pools.at(pool), wanted, cluster::Horizon::after_recovery);
  return causes.empty() ? "" : ". Cause: " + explain(causes);  // it may have ended since the tally
}

// What is awaited, and then the remedies. Empty if no node is.
std::string awaited_text(const cluster::State& state, const std::set<NodeId>& awaited, Finding& finding) {
  constexpr std::size_t most = 8, bytes = 300;
  std::multimap<Endpoint, const cluster::Member*> by_address;
  for (const NodeId id : awaited)
    if (const cluster::Member* member = state.member(id)) by_address.emplace(member->address, member);
  NameList down(most, bytes), drives(most, bytes), damaged(most, bytes), sidelined(most, bytes);
  for (const auto& [address, member] : by_address) {
    const std::string node = node_text(*member);
    const auto loss = state.storage_losses.find(member->id);
    const bool misses_drive = loss != state.storage_losses.end() && loss->second.drive_since;
    if (!member->up)
      down.add(node);
    else if (loss == state.storage_losses.end())
      sidelined.add(node);
    else if (!misses_drive)
      damaged.add(node);
    else
      drives.add((loss->second.drives.empty() ? "a drive" : loss->second.drives) + " of node " + node);
    if ((member->up && !misses_drive) || finding.remedies.size() >= 2 * most) continue;
    finding.advise(member->up ? remedy::take_back_drives : remedy::start_node, member->id);
    finding.advise(remedy::declare_lost, member->id);
  }
  const std::string accept = damaged.count() > 0 ? finding.advise(remedy::accept_damage) : "";
  std::ranges::stable_partition(finding.remedies, [](const Remedy& each) { return !each.gives_up_data(); });
  std::string text;
  const auto tell = [&](const NameList& names, const char* what, const std::string& advice) {
    if (names.count() > 0) text += std::string(". ") + what + ": " + names.text() + "; " + advice;
  };
  tell(down, "Nodes that are down", "start them, or declare them lost with `dog cluster recover force`");
  tell(drives, "Drives that are missing or have failed",
       "mount them and restart their nodes with `--take-back-disks`, or leave those nodes running and declare the "
       "drives lost with `dog cluster recover force NODE`");
  tell(damaged, "Nodes that have lost flushed writes", "accept their older data with " + accept);
  tell(sidelined, "Nodes that are out of the write path", "check their drives and links");
  return text;
}

std::string unavailable(const cluster::State& state, const cluster::Pool& pool, const PoolTally& tally,
                        Finding& finding) {
  std::string text = "requests wait" + in_pool_text(state, pool) + " for data that is out of reach";
  if (const NameList& vdis = tally.waiting_vdis; vdis.count() > 0)
    text += ", of " + vdis.counted("VDI", "VDIs") + ": " + vdis.text();
  else  // most snapshots wait with their VDI
    text += ", of " + tally.waiting_snapshots.counted("snapshot", "snapshots") + ": " + tally.waiting_snapshots.text();
  const std::string awaited = awaited_text(state, tally.awaited, finding);
  return text + (awaited.empty() ? cause_of(state, pool.id, tally.widest_waiting) : awaited);
}

}  // namespace wait_texts

void add_wait_findings(const cluster::State& state, const VdiTally& tally, std::vector<Finding>& findings) {
  for (const auto& [id, pool] : state.pools) {
    const auto add = [&, pool_id = id](Severity severity, std::string_view code, std::string text) {
      text.resize(std::min(text.size(), wire::max_string));
      findings.push_back({severity, std::string(code), std::move(text), {}, pool_subject(state, pool_id)});
    };
    const PoolTally& own = tally.of(id);
    if (Finding advice; own.waiting_vdis.count() + own.waiting_snapshots.count() > 0) {
      add(Severity::error, "DATA_UNAVAILABLE", wait_texts::unavailable(state, pool, own, advice));
      findings.back().remedies = std::move(advice.remedies);
    }
    if (own.below_floor.count() > 0)
      add(Severity::error, "BELOW_MIN_COPIES",
          "writes wait" + in_pool_text(state, pool) +
              ", because fewer replicas are available than --min-copies requires: " + own.below_floor.text() +
              "; bring the nodes back, or accept the risk with `dog vdi alter-copy NAME --min-copies N`" +
              wait_texts::cause_of(state, own.widest_below_floor.first, own.widest_below_floor.second));
    if (own.no_spare.count() > 0)
      add(Severity::note, no_spare_code,
          "writes to " + own.no_spare.counted("VDI", "VDIs") + in_pool_text(state, pool) +
              " stop whenever one node is down, because --min-copies leaves no spare replica: " + own.no_spare.text() +
              "; add redundancy, or lower the minimum with `dog vdi alter-copy NAME --min-copies N` (or `auto`)");
  }
}

void add_waiting_recovery(const cluster::State& state, const std::string& address, std::vector<Finding>& findings) {
  Finding finding{Severity::error, "DATA_UNAVAILABLE", {}, address};
  if (std::ranges::count(findings, finding.code, &Finding::code) > 0) return;
  std::set<NodeId> awaited;
  for (const cluster::EpochRecord& period : state.epochs)
    for (const cluster::RingMember& member : period.members)
      if (const auto presence = presence_of(state, period, member);
          presence == cluster::Presence::down || presence == cluster::Presence::blind)
        awaited.insert(member.id);
  if (awaited.empty()) return;
  finding.text = "recovery and requests at node " + address + " wait for objects that are out of reach" +
                 wait_texts::awaited_text(state, awaited, finding);
  finding.text.resize(std::min(finding.text.size(), wire::max_string));
  findings.push_back(std::move(finding));
}

std::string all_vdis_wait(const cluster::State& state) {
  const auto& vdis = state.live_disks();
  if (vdis.empty()) return {};
  NameList names;
  for (auto at = vdis.rbegin(); at != vdis.rend() && names.count() < NameList::usual_most; ++at)  // hidden ones last
    names.add(cluster::in_quotes(at->first));
  names.add_unnamed(vdis.size() - names.count());
  return ". Until then, requests through this node wait for every VDI: " + names.text();
}

}  // namespace sd::client
