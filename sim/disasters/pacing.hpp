// The waits of a dense run. Each ends when the cluster has reacted, and fails nothing if it never does.
#pragma once

#include "sim/disasters/operator.hpp"

namespace sd::sim::disasters {

// Until the cluster log has stood still for a moment.
void await_rest(Stage& stage);
// Until the log says which nodes run, and then likewise.
void await_membership(Stage& stage);
// Until recovery and the audits have ended, or for a while after the last remedy.
void await_remedies(Stage& stage, Operator& admin);

}  // namespace sd::sim::disasters
