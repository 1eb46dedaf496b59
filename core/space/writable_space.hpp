// How much guests can still write. The sum of what is free says too much: writes fail when the first node is full.
#pragma once
#include <cstdint>
#include <functional>
#include <span>

#include "core/base/redundancy.hpp"
#include "core/ring/ring.hpp"

namespace sd::client {

// How data of one redundancy spreads over the nodes of a ring. The fewer objects a node has, the more it deviates from
// these figures by chance.
class Spread {
 public:
  using Room = std::function<std::uint64_t(NodeId)>;  // bytes

  Spread(std::span<const RingNode> nodes, Redundancy redundancy);

  // What the node stores of so many bytes of data.
  std::uint64_t stored_on(NodeId node, std::uint64_t bytes) const;
  // The bytes of data with which the first node has used up its `room`. 0 if there are too few failure domains.
  std::uint64_t writable(const Room& room) const;

 private:
  double chance_to_fit(std::uint64_t bytes, const Room& room) const;

  std::map<NodeId, std::uint64_t> shares_;  // see Ring::shares
  std::uint64_t whole_;                     // the share of a node that would store every byte
};

}  // namespace sd::client
