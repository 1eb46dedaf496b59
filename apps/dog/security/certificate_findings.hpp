// The part of `dog cluster check` that covers certificates which no storage node reports.
#pragma once
#include "apps/dog/client.hpp"

namespace sd::dog {

// Appends the KEYS findings of the witnesses in `cluster` and of dog's own certificate directory. A witness that does
// not reply is skipped, because its client port need not be reachable from here.
void add_certificate_findings(const Options& options, const client::ClusterReport& cluster,
                              client::CheckReport& report);

}  // namespace sd::dog
