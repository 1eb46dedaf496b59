// The values that a command sets, for the audit log and the cluster's history.
#pragma once

#include <string>

#include "core/cluster/state.hpp"

namespace sd::client {

// Such as "size 20 GiB, 3 copies". Empty if the name of the request says it all. It never has a secret, nor the value
// of an attribute.
std::string values_of(const cluster::State& state, const cluster::CommandBody& body);

}  // namespace sd::client
