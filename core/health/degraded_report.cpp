#include "core/health/degraded_report.hpp"

#include <algorithm>
#include <tuple>

#include "core/base/name_list.hpp"
#include "core/cluster/domains.hpp"
#include "core/health/pool_findings.hpp"

namespace sd::client {

namespace {

using cluster::Horizon;

void add_pool_degradation(const cluster::State& state, const cluster::Pool& pool, const PoolTally& tally,
                          std::vector<Finding>& findings) {
  const std::size_t zones = cluster::usable_zones(state, pool);
  const DegradedGroup &every_object = tally.every_object, &some_objects = tally.some_objects,
                      &elsewhere = tally.in_other_pool;
  const auto cause = [&](const DegradedGroup& group) {
    const auto causes = causes_of_degradation(state, pool, group.widest(), Horizon::after_recovery);
    return causes.empty() ? "" : ". Cause: " + explain(causes);  // it may have ended since the tally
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

std::vector<Finding> degradation_findings(const cluster::State& state, const VdiTally& tally) {
  std::vector<Finding> findings;
  for (const auto& [id, pool] : state.pools) add_pool_degradation(state, pool, tally.of(id), findings);
  return findings;
}

std::string degraded_until_recovered(const DegradedGroup& group) {
  return group.empty() ? "" : ". Degraded until recovered, at worst: " + group.names().text();
}

DegradedVdiPage degraded_page(const cluster::State& state, std::uint32_t first_vid, bool has_leader) {
  return degraded_page(state, cluster::degraded_vdis(state, Horizon::now, first_vid, max_listed_vdis + 1), has_leader);
}

DegradedVdiPage degraded_page(const cluster::State& state, const std::map<Vid, cluster::Shortfall>& degraded,
                              bool has_leader) {
  DegradedVdiPage page;
  page.current = has_leader;
  page.recovering = state.formatted && state.epochs.size() > 1;
  std::map<std::tuple<cluster::PoolId, std::uint8_t, std::uint8_t>, std::uint32_t> cause_of;  // by pool and redundancy
  auto at = degraded.begin();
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
  constexpr std::string_view codes[] = {"STARTING",     "NO_MAJORITY", "NODE_GONE",       "NODE_SILENT",
                                        "NODE_AWAITED", "FEW_COPIES",  "DEGRADED",        "RECOVERING",
                                        "DISK_LOST",    "BLOCKS_LOST", "JOURNAL_DAMAGED", "DATA_UNAVAILABLE"};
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
