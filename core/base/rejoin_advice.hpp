// The last sentence of every message about a data directory that its node can no longer use.
#pragma once
#include <string>

namespace sd {

// The directory may hold the only copy of some objects, and only the other nodes can tell.
inline std::string rejoin_advice() {
  return ". To join as a new node, start with an empty data directory; keep the old one until `dog cluster check` "
         "passes";
}

}  // namespace sd
