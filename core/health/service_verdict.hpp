// The effect of a cluster's findings on its guests, as `dog status` and the monitor show it.
#pragma once

#include <string>
#include <string_view>

#include "core/api/protocol.hpp"

namespace sd::client {

struct ServiceVerdict {
  std::string_view word;  // HEALTHY, WARNING, DEGRADED, FULL, DAMAGED, BLOCKED or DOWN
  Severity severity = Severity::error;
  std::string effect;  // whole sentences
};

ServiceVerdict service_verdict(const ClusterReport& cluster, const CheckReport& check);

// The finding to deal with first; null if the cluster is healthy.
const Finding* next_finding(const CheckReport& check);

}  // namespace sd::client
