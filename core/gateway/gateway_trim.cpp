// The gateway's part in removing trimmed objects (core/volume/removals.hpp).
#include <algorithm>

#include "core/gateway/gateway.hpp"

namespace sd {

void Gateway::remove_trimmed(Time now, GatewayEffects& out) {
  for (auto& [vid, volume] : volumes_) volume->remove_trimmed(now, out.volume);
  collect(now, out);
}

bool Gateway::has_trimmed() const {
  return std::ranges::any_of(volumes_, [](const auto& entry) { return entry.second->has_trimmed(); });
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
