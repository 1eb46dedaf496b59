#include "core/space/writable_space.hpp"

#include <algorithm>
#include <map>

namespace sd::client {

std::uint64_t writable_space(std::span<const NodeRoom> nodes, Redundancy redundancy) {
  std::map<std::uint32_t, std::uint64_t> zones;  // their vnodes
  std::uint64_t weight = 0;
  for (const NodeRoom& node : nodes) {
    zones[node.zone] += node.vnodes;
    weight += node.vnodes;
  }
  if (zones.size() < redundancy.data) return 0;
  // A heavy zone gets one part of every object. The light ones share the other parts.
  auto light = zones;
  std::uint64_t parts = redundancy.size();
  while (parts > 1) {
    const auto heavy = std::ranges::find_if(light, [&](const auto& zone) { return zone.second * parts >= weight; });
    if (heavy == light.end()) break;
    weight -= heavy->second;
    --parts;
    light.erase(heavy);
  }
  std::uint64_t least = UINT64_MAX;
  for (const NodeRoom& node : nodes) {
    const std::uint64_t each = node.free / node.vnodes;
    least = std::min(least, light.contains(node.zone) ? each * weight / parts : each * zones[node.zone]);
  }
  return least * redundancy.data;
}

}  // namespace sd::client
