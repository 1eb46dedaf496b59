// The findings about mirrors.
#pragma once
#include <vector>

#include "core/client/protocol.hpp"
#include "core/cluster/state.hpp"

namespace sd::client {

inline void add_mirror_findings(const cluster::State&, std::vector<Finding>&) {}

}  // namespace sd::client
