// The findings about requests that wait, or that one more failure would make wait.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "core/api/finding.hpp"
#include "core/health/vdi_tally.hpp"

namespace sd::client {

// DATA_UNAVAILABLE, BELOW_MIN_COPIES and NO_SPARE, for each pool.
void add_wait_findings(const cluster::State& state, const VdiTally& tally, std::vector<Finding>& findings);
// DATA_UNAVAILABLE at a node whose recovery waits. The cluster state does not show that if a full node was left out of
// an object's replicas.
void add_waiting_recovery(const cluster::State& state, const std::string& address, std::vector<Finding>& findings);
// A sentence that names the VDIs that wait while there is no majority; empty if there are no VDIs.
std::string all_vdis_wait(const cluster::State& state);

// An operator may have chosen such a minimum, so this warning does not make the cluster unhealthy. Released programs
// take every warning for that. Nodes therefore send it as a note, and join_findings raises it.
inline constexpr std::string_view no_spare_code = "NO_SPARE";
inline bool is_unhealthy(const Finding& finding) {
  return finding.severity != Severity::note && finding.code != no_spare_code;
}

}  // namespace sd::client
