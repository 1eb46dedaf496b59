#include "core/space/space_account.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "core/cluster/mirrors.hpp"

namespace sd::client {

namespace {

VdiSpace space_of_entry(const UsageSurvey& survey, std::uint32_t vid, Redundancy redundancy) {
  VdiSpace space{.complete = survey.covers(redundancy, vid), .estimated = survey.whole_objects};
  const auto at = survey.entries.find(vid);
  if (at == survey.entries.end()) return space;
  const UsageSurvey::Entry& entry = at->second;
  if (survey.whole_objects) {
    space.used = (entry.replicas + redundancy.size() - 1) / redundancy.size() * limits::object_size;
    space.stored = entry.replicas * limits::object_size / std::max<std::uint8_t>(redundancy.data, 1);
    return space;
  }
  space.used = entry.used;
  space.stored = entry.stored;
  space.metadata = entry.metadata;
  space.estimated = entry.estimated;
  return space;
}

}  // namespace

VdiSpace& VdiSpace::operator+=(const VdiSpace& other) {
  used += other.used;
  inherited += other.inherited;
  stored += other.stored;
  metadata += other.metadata;
  complete = complete && other.complete;
  estimated = estimated || other.estimated;
  return *this;
}

Lineage::Lineage(const VdiTreePage& tree) {
  std::set<std::pair<std::uint64_t, std::uint32_t>> named;  // the oldest first
  const std::string mirror_mark = std::string("@").append(cluster::mirror_prefix);
  std::set<std::uint32_t> inherited;
  for (const VdiTreeNode& node : tree.nodes) inherited.insert(node.parent);
  for (const VdiTreeNode& node : tree.nodes) {
    // Lists omit a mirror's snapshots, which hold nearly all data of their VDI.
    const bool hidden = node.name.empty() || (node.name.contains(mirror_mark) && inherited.contains(node.vid));
    entries_[node.vid] = {node.parent, hidden ? 0 : node.vid, hidden};
    if (!hidden) named.emplace(node.order, node.vid);
  }
  for (const EntryRedundancy& hidden : tree.hidden)
    if (contains(hidden.vid)) entries_.at(hidden.vid).redundancy = redundancy_of(hidden.copies, hidden.policy);
  for (const auto& [order, vid] : named)
    for (std::uint32_t up = parent(vid); is_hidden(up) && payer(up) == 0; up = parent(up)) {
      entries_.at(up).payer = vid;
      entries_.at(vid).inheritance.push_back(up);
    }
}

std::uint32_t Lineage::parent(std::uint32_t vid) const { return contains(vid) ? entries_.at(vid).parent : 0; }

// The pages of a tree are not of one moment, so they may describe a cycle.
std::vector<std::uint32_t> Lineage::chain(std::uint32_t vid) const {
  std::vector<std::uint32_t> vids;
  for (; vid != 0 && vids.size() <= entries_.size(); vid = parent(vid)) vids.push_back(vid);
  return vids;
}

std::vector<std::uint32_t> Lineage::chains(std::span<const VdiEntry> vdis) const {
  std::set<std::uint32_t> vids;
  for (const VdiEntry& vdi : vdis)
    for (std::uint32_t vid = vdi.vid; vid != 0 && vids.insert(vid).second;) vid = parent(vid);
  return {vids.begin(), vids.end()};
}

VdiSpace SpaceAccount::of(const VdiEntry& vdi) const {
  const Redundancy redundancy = redundancy_of(vdi.copies, vdi.policy);
  VdiSpace space = space_of_entry(survey, vdi.vid, redundancy);
  if (lineage.is_hidden(vdi.vid) && lineage.payer(vdi.vid) != 0) return {.complete = space.complete};
  space.used = std::min(space.used, vdi.size);  // the VDI may end inside a block
  if (survey.nodes.empty()) space.complete = false;
  if (vdi.next_copies != 0 && !survey.covers(redundancy_of(vdi.next_copies, vdi.next_policy))) space.complete = false;
  for (const std::uint32_t up : lineage.inheritance(vdi.vid)) {
    VdiSpace hidden = space_of_entry(survey, up, lineage.redundancy(up).value_or(redundancy));
    hidden.inherited = hidden.used;
    space += hidden;
  }
  if (survey.whole_objects) space.used = std::min(space.used, vdi.size);
  return space;
}

std::optional<std::uint64_t> SpaceAccount::with_ancestors(const VdiEntry& vdi) const {
  VdiSpace space;
  for (const std::uint32_t vid : lineage.chain(vdi.vid))
    space += space_of_entry(survey, vid, redundancy_of(vdi.copies, vdi.policy));
  return lineage.contains(vdi.vid) ? space.if_complete(std::min(space.used, vdi.size)) : std::nullopt;
}

std::uint64_t SpaceAccount::awaiting_removal() const {
  std::uint64_t bytes = 0;
  for (const auto& [vid, entry] : survey.entries)
    if (lineage.payer(vid) == 0) bytes += entry.stored;
  return bytes;
}

}  // namespace sd::client
