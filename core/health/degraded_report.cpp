#include "core/health/degraded_report.hpp"

#include <algorithm>
#include <tuple>

#include "core/base/name_list.hpp"
#include "core/cluster/domains.hpp"
#include "core/health/pool_findings.hpp"

namespace sd::client {

namespace {

using cluster::Horizon;

// VDIs for one finding, those that survive the fewest further failures first.
class DegradedGroup {
 public:
  void add(const cluster::Vdi& vdi, const cluster::Shortfall& shortfall) {
    vdis_.emplace_back(&vdi, shortfall);
    if (shortfall.wanted.size() > widest_.size()) widest_ = shortfall.wanted;
  }
  bool empty() const { return vdis_.empty(); }
  Redundancy widest() const { return widest_; }
  NameList names() {
    std::ranges::stable_sort(vdis_, {}, [](const auto& each) {
      return std::pair(each.second.available - each.second.wanted.data,
                       !each.first->is_disk() || cluster::is_in_trash(each.first->name));
    });
    NameList list;
    for (const auto& [vdi, shortfall] : vdis_) list.add("'" + vdi->full_name() + "' (" + to_string(shortfall) + ")");
    return list;
  }

 private:
  std::vector<std::pair<const cluster::Vdi*, cluster::Shortfall>> vdis_;
  Redundancy widest_;
};

void add_pool_degradation(const cluster::State& state, const cluster::Pool& pool,
                          const std::map<Vid, cluster::Shortfall>& degraded, std::vector<Finding>& findings) {
  const std::size_t zones = cluster::usable_zones(state, pool);
  DegradedGroup every_object, some_objects, elsewhere;
  for (const auto& [vid, shortfall] : degraded)
    if (shortfall.pool == pool.id)
      (shortfall.wanted.size() > zones ? every_object : some_objects).add(state.vdis.at(vid), shortfall);
    else if (state.vdis.at(vid).pool == pool.id)
      elsewhere.add(state.vdis.at(vid), shortfall);
  const auto cause = [&](const DegradedGroup& group) {
    return ". Cause: " + explain(causes_of_degradation(state, pool, group.widest(), Horizon::after_recovery));
  };
  if (!every_object.empty()) {
    const NameList names = every_object.names();
    findings.push_back({Severity::error,
                        "FEW_COPIES",
                        names.counted("VDI needs", "VDIs need") + " more copies than there are usable " + pool.domain +
                            "s" + in_pool_text(state, pool) + " (" + std::to_string(zones) +
                            "). Degraded: " + names.text() + cause(every_object),
                        {},
                        pool_subject(state, pool.id)});
  }
  if (!some_objects.empty()) {
    const NameList names = some_objects.names();
    findings.push_back({Severity::warning,
                        "DEGRADED",
                        "objects of " + names.counted("VDI", "VDIs") + " can lack copies" + in_pool_text(state, pool) +
                            ". Degraded, at worst: " + names.text() + cause(some_objects),
                        {},
                        pool_subject(state, pool.id)});
  }
  if (!elsewhere.empty())
    findings.push_back({Severity::warning,
                        "DEGRADED_ELSEWHERE",
                        "VDIs" + in_pool_text(state, pool) + " depend on degraded data in another pool: " +
                            elsewhere.names().text() + "; `dog cluster check` without --pool gives the cause",
                        {},
                        pool_subject(state, pool.id)});
}

}  // namespace

std::vector<Finding> degradation_findings(const cluster::State& state) {
  std::vector<Finding> findings;
  const auto degraded = cluster::degraded_vdis(state, Horizon::after_recovery);
  for (const auto& [id, pool] : state.pools) add_pool_degradation(state, pool, degraded, findings);
  return findings;
}

std::string degraded_until_recovered(const cluster::State& state, std::optional<cluster::PoolId> pool) {
  const auto lasting = cluster::degraded_vdis(state, Horizon::after_recovery);
  DegradedGroup group;
  for (const auto& [vid, shortfall] : cluster::degraded_vdis(state, Horizon::now))
    if (const auto at = lasting.find(vid);
        (at == lasting.end() || at->second != shortfall) && (!pool || state.vdis.at(vid).pool == pool))
      group.add(state.vdis.at(vid), shortfall);
  return group.empty() ? "" : ". Degraded until recovered, at worst: " + group.names().text();
}

DegradedVdiPage degraded_page(const cluster::State& state, std::uint32_t first_vid, bool has_leader, Vid last_vid) {
  DegradedVdiPage page;
  page.current = has_leader;
  page.recovering = state.formatted && state.epochs.size() > 1;
  const auto degraded = cluster::degraded_vdis(state, Horizon::now, first_vid, last_vid);
  std::map<std::tuple<cluster::PoolId, std::uint8_t, std::uint8_t>, std::uint32_t> cause_of;  // by pool and redundancy
  auto at = degraded.lower_bound(first_vid);
  for (; at != degraded.end() && page.vdis.size() < max_listed_vdis; ++at) {
    const Redundancy wanted = at->second.wanted;
    const auto [cause, is_new] = cause_of.try_emplace({at->second.pool, wanted.data, wanted.parity},
                                                      static_cast<std::uint32_t>(page.causes.size()));
    if (is_new)
      page.causes.push_back(
          explain(causes_of_degradation(state, state.pools.at(at->second.pool), wanted, Horizon::now)));
    page.vdis.push_back({at->first, wanted.size(), wanted.policy(), at->second.available, cause->second});
  }
  if (at != degraded.end()) page.next_vid = at->first;
  return page;
}

bool questions_redundancy(const Finding& finding) {
  constexpr std::string_view codes[] = {"STARTING",     "NO_MAJORITY", "NODE_GONE",      "NODE_SILENT",
                                        "NODE_AWAITED", "FEW_COPIES",  "DEGRADED",       "RECOVERING",
                                        "DISK_LOST",    "BLOCKS_LOST", "JOURNAL_DAMAGED"};
  return std::ranges::find(codes, finding.code) != std::end(codes);
}

std::string recovery_lacks_space(const CheckReport& report) {
  NameList nodes(4);
  for (const Finding& finding : report.findings)
    if (finding.code == "DISK_FULL" || finding.code == "DISK_NEARLY_FULL") nodes.add(finding.node);
  if (nodes.count() == 0) return {};
  return nodes.counted("node has", "nodes have") + " no free space for recovery (" + nodes.text() +
         "): add a drive or a node, or free some space";
}

}  // namespace sd::client
