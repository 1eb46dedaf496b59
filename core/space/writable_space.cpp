#include "core/space/writable_space.hpp"

#include <algorithm>

namespace sd::client {

static std::uint64_t scaled_bytes(std::uint64_t bytes, std::uint64_t times, std::uint64_t by) {
  const unsigned __int128 result = static_cast<unsigned __int128>(bytes) * times / by;
  return result > UINT64_MAX ? UINT64_MAX : static_cast<std::uint64_t>(result);
}

Spread::Spread(std::span<const RingNode> nodes, Redundancy redundancy)
    : whole_(Ring::whole * std::max<std::uint64_t>(redundancy.data, 1)) {
  if (const Ring ring(nodes); ring.zones() >= redundancy.data) shares_ = ring.shares(redundancy.size());
}

std::uint64_t Spread::stored_on(NodeId node, std::uint64_t bytes) const {
  const auto share = shares_.find(node);
  return share == shares_.end() ? 0 : scaled_bytes(bytes, share->second, whole_);
}

std::uint64_t Spread::writable(const std::function<std::uint64_t(NodeId)>& room) const {
  std::uint64_t least = shares_.empty() ? 0 : UINT64_MAX;
  for (const auto& [node, share] : shares_)
    if (share > 0) least = std::min(least, scaled_bytes(room(node), whole_, share));
  return least;
}

}  // namespace sd::client
