#include "core/cluster/io_limits.hpp"

#include "core/cluster/io_limits_rates.hpp"
#include "core/cluster/perform.hpp"
#include "core/cluster/target.hpp"

namespace sd::cluster {

Objection objection(const State& state, const SetIoLimits& set) {
  if (Objection no = level_objection(state, pools_level)) return no;
  if (Objection no = objection(set.limits)) return no;
  const Vdi* vdi = find_target(state, set.vdi);
  return vdi && vdi->is_disk() ? Objection{} : no_such_vdi(set.vdi.name);
}

Result perform(State& state, std::uint64_t, const SetIoLimits& set) {
  if (const Objection no = objection(state, set)) return {no.status};
  const std::uint64_t identity = find_target(state, set.vdi)->known_as;
  if (set.limits == IoLimits{})
    state.io_limits.erase(identity);
  else
    state.io_limits[identity] = set.limits;
  return {};
}

IoLimits io_limits_of(const State& state, const Vdi& vdi) {
  const auto found = state.io_limits.find(vdi.known_as);
  return found == state.io_limits.end() ? IoLimits{} : found->second;
}

}  // namespace sd::cluster
