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

// Of any VDI: a snapshot or a conversion may have given the request to another entry than the one that asks.
peer::ObjectReply Gateway::tell_in_flight(const peer::ObjectRequest& request) const {
  peer::ObjectReply reply;
  reply.id = request.id;
  reply.vid = request.vid;
  reply.generation = request.generation;
  pending_.each([&](std::uint64_t, const Pending& pending) {
    const IoRequest& io = pending.request;
    const bool writes = io.kind == IoRequest::Kind::write || io.kind == IoRequest::Kind::zero;
    if (writes && pending.from == 0 && io.origin.number <= request.origin.number) reply.status = Status::busy;
  });
  return reply;
}

}  // namespace sd
