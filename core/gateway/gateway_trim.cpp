// The gateway's part in removing trimmed objects (core/volume/removals.hpp).
#include <algorithm>

#include "core/gateway/gateway.hpp"

namespace sd {

// Only the last owner knew which objects it had trimmed. A scan finds them, as it does after a failure.
bool Gateway::needs_scan_after_handover(const cluster::Vdi& vdi) const {
  if (vdi.owner != self_ || vdi.deleting || vdi.handed_over != state_.generation(vdi.vid)) return false;
  const auto known = volumes_.find(vdi.vid);
  return known == volumes_.end() || !known->second->recovered();
}

void Gateway::remove_trimmed(Time now, std::size_t budget, GatewayEffects& out) {
  for (const auto& [vid, vdi] : state_.vdis)
    if (needs_scan_after_handover(vdi)) volume(now, vid, out).recover(now, budget, out.volume);
  for (auto& [vid, volume] : volumes_) volume->remove_trimmed(now, out.volume);
  collect(now, out);
}

bool Gateway::has_trimmed() const {
  return std::ranges::any_of(volumes_, [](const auto& entry) { return entry.second->has_trimmed(); }) ||
         std::ranges::any_of(state_.vdis, [&](const auto& entry) { return needs_scan_after_handover(entry.second); });
}

}  // namespace sd
