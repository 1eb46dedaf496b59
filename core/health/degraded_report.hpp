// What a node reports about degraded VDIs (core/cluster/degradation.hpp), as findings and as a list.
#pragma once
#include <string>
#include <vector>

#include "core/api/protocol.hpp"
#include "core/cluster/degradation.hpp"
#include "core/health/vdi_tally.hpp"

namespace sd::client {

// FEW_COPIES and DEGRADED, if VDIs stay degraded after recovery.
std::vector<Finding> degradation_findings(const cluster::State& state, const VdiTally& tally);
// A sentence that names the VDIs whose copies recovery has yet to restore; empty if there are none.
std::string degraded_until_recovered(const DegradedGroup& group);
// The reply to DegradedVdis.
DegradedVdiPage degraded_page(const cluster::State& state, std::uint32_t first_vid, bool has_leader);
// Likewise, of these entries.
DegradedVdiPage degraded_page(const cluster::State& state, const std::map<Vid, cluster::Shortfall>& degraded,
                              bool has_leader);

inline cluster::Shortfall shortfall_of(const DegradedVdi& vdi) {
  return {redundancy_of(vdi.copies, vdi.policy), vdi.available};
}

inline bool names_degraded_vdis(const Finding& finding) {
  return finding.code == "FEW_COPIES" || finding.code == "DEGRADED" || finding.code == "DATA_UNAVAILABLE";
}
// The findings that forbid the statement that every object has all its copies.
bool questions_redundancy(const Finding& finding);
// A clause that names the nodes to which recovery is paused for lack of space; empty if there are none.
std::string recovery_lacks_space(const CheckReport& report);

}  // namespace sd::client
