// Which function serves which method.
#pragma once
#include "apps/csi/node/node_plugin.hpp"
#include "apps/csi/protocol/server.hpp"

namespace sd::csi {

// A null argument leaves those services out.
Methods methods_of(const ClusterAccess* controller, NodePlugin* node);

}  // namespace sd::csi
