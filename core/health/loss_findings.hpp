// What operators are told about the log's record of lost data.
#pragma once

#include <string>
#include <vector>

#include "core/api/finding.hpp"
#include "core/api/loss_protocol.hpp"
#include "core/cluster/state.hpp"

namespace sd::client {

LossSummary loss_summary(const cluster::State& state, const cluster::Vdi& vdi);
// "8.0 MB unreadable, 4.0 MB may be older data"
std::string to_string(const LossSummary& loss);
// The entry if it has a name, or else a VDI or snapshot that reads from it.
const cluster::Vdi& named_reader(const cluster::State& state, const cluster::Vdi& entry);

void add_loss_findings(const cluster::State& state, std::vector<Finding>& findings);

}  // namespace sd::client
