// The status of mirrors, and the findings that follow from it.
#pragma once
#include <vector>

#include "core/api/protocol.hpp"
#include "core/cluster/state.hpp"

namespace sd::client {

MirrorEntry mirror_status(const cluster::State& state, const cluster::Mirror& mirror, std::uint64_t wall_s);
void add_mirror_findings(const cluster::State& state, std::vector<Finding>& findings);

}  // namespace sd::client
