#include "core/services/monitor/look.hpp"

#include <algorithm>

#include "core/api/internal_vdis.hpp"

namespace sd::monitor {

client::VdiSpace Inventory::space_of(const client::VdiEntry& vdi) const {
  return space.lineage.contains(vdi.vid) ? space.of(vdi) : client::VdiSpace{.complete = false};
}

Redundancy Inventory::redundancy_now(const client::VdiEntry& vdi) const {
  const auto at = weak.find(vdi.vid);
  return at == weak.end() ? redundancy_of(vdi.copies, vdi.policy) : at->second;
}

const client::VdiDetailsEntry* Inventory::details_of(const client::VdiEntry& vdi) const {
  const auto at = details.find(vdi.vid);
  return at == details.end() ? nullptr : &at->second;
}

const Look::Node* Look::find_node(std::uint64_t id) const {
  const auto at = std::ranges::find(nodes, id, [](const Node& node) { return node.entry.id; });
  return at == nodes.end() ? nullptr : &*at;
}

std::map<std::string, std::size_t> Look::client_counts() const {
  std::map<std::string, std::size_t> counts;
  for (const Node& node : nodes)
    for (const client::DiskUser& user : node.clients) ++counts[user.disk];
  return counts;
}

bool counts_as_vdi(const client::VdiEntry& vdi) { return !vdi.snapshot && !client::is_hidden_name(vdi.name); }

}  // namespace sd::monitor
