#include "core/cluster/io_limits.hpp"

#include "core/cluster/state.hpp"

namespace sd::cluster {

IoLimits io_limits_of(const State& state, const Vdi& vdi) {
  const auto found = state.io_limits.find(vdi.known_as);
  return found == state.io_limits.end() ? IoLimits{} : found->second;
}

}  // namespace sd::cluster
