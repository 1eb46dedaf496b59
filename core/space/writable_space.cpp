#include "core/space/writable_space.hpp"

#include <algorithm>
#include <cmath>

#include "core/base/limits.hpp"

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

// Each object falls on a node with the probability of its share, so their number is about normally distributed.
double Spread::chance_to_fit(std::uint64_t bytes, const Room& room) const {
  const double objects = double(bytes) / limits::object_size,
               part = double(Ring::whole) / double(whole_) * limits::object_size;
  double chance = 1;
  for (const auto& [node, share] : shares_) {
    const double p = double(share) / Ring::whole, variance = objects * p * (1 - p);
    if (variance > 0) chance *= std::erfc((objects * p - double(room(node)) / part) / std::sqrt(2 * variance)) / 2;
  }
  return chance;
}

std::uint64_t Spread::writable(const Room& room) const {
  std::uint64_t most = shares_.empty() ? 0 : UINT64_MAX;  // if every node got exactly its share
  for (const auto& [node, share] : shares_)
    if (share > 0) most = std::min(most, scaled_bytes(room(node), whole_, share));
  // Of several nodes that are about to be full, one gets more than its share. So this looks for the median.
  std::uint64_t least = most / 2;
  while (most - least > limits::object_size) {
    const std::uint64_t middle = least + (most - least) / 2;
    (chance_to_fit(middle, room) >= 0.5 ? least : most) = middle;
  }
  return most;
}

}  // namespace sd::client
