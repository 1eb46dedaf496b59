// How much guests can still write. The sum of what is free says too much: writes fail when the first node is full.
#pragma once
#include <cstdint>
#include <span>

#include "core/base/redundancy.hpp"

namespace sd::client {

struct NodeRoom {
  std::uint32_t zone = 0;
  std::uint16_t vnodes = 0;  // above 0
  std::uint64_t free = 0;    // bytes
};

// Bytes, an estimate. It takes nodes to fill by their vnodes, and a zone to get at most one part of an object.
std::uint64_t writable_space(std::span<const NodeRoom> nodes, Redundancy redundancy);

}  // namespace sd::client
