// Findings about a cluster that is being set up or worked on, and the summary of what guests notice.
#pragma once

#include <string>
#include <vector>

#include "core/api/node_status.hpp"
#include "core/health/vdi_tally.hpp"

namespace sd::client {

// NODE_IN_MAINTENANCE, JOINER_UNREACHABLE, NO_DRIVE, FEW_NODES and BELOW_DEFAULT.
void add_operation_findings(const cluster::State& state, const NodeStatus& status, const VdiTally& tally,
                            std::vector<Finding>& findings);
// Why an unformatted cluster should stay so, and what to do instead. Empty if nothing speaks against a format.
std::string why_not_format(const NodeStatus& status);
ServiceSummary summarize_service(const cluster::State& state, const NodeStatus& status, const VdiTally& tally);

}  // namespace sd::client
