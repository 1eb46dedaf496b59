// Where a node's vhost-user sockets are, and who may connect to them.
#pragma once
#include <sys/types.h>

#include <optional>
#include <string>

namespace sd::runtime {

struct VhostOptions {
  std::string directory;       // absolute; created with the first socket. Empty: no vhost-user
  std::optional<gid_t> group;  // none: only the node's user
};

}  // namespace sd::runtime
