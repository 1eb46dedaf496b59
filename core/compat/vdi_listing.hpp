// The list of VDIs with their status, from a node of any release.
#pragma once
#include <map>
#include <string>

#include "core/api/vdi_protocol.hpp"
#include "core/cluster/pools.hpp"

namespace sd::client {

// All pages as one. The cause of each degraded VDI is a valid index.
struct VdiListing : VdiPage {
  bool reports_health = false;  // false: the node's release does not know degraded VDIs
};

// Of the VDI `name`, or of all if that is empty. `pages(Page{}, request)` returns all pages of the reply, or none if
// the node does not support the request. An older node needs five requests, between which its state may change.
VdiListing list_with_status(const std::string& name, const auto& pages) {
  VdiListing all;
  const auto add_health = [&](const auto& page) {
    all.current = page.current && (all.current || !all.reports_health);
    all.recovering = page.recovering;
    all.reports_health = true;
  };
  std::map<std::string, std::uint32_t> causes;
  const auto with_cause = [&](DegradedVdi vdi, const auto& page) {
    const auto [at, is_new] = causes.emplace(vdi.cause < page.causes.size() ? page.causes[vdi.cause] : "unknown",
                                             static_cast<std::uint32_t>(causes.size()));
    if (is_new) all.causes.push_back(at->first);
    vdi.cause = at->second;
    return vdi;
  };
  auto listed = pages(VdiPage{}, VdiList{0, name, true});
  for (VdiPage& page : listed) {
    if (!page.vdis.empty()) add_health(page);  // an empty page has no status
    for (VdiEntry& vdi : page.vdis) {
      if (vdi.status.degraded) vdi.status.degraded = with_cause(*vdi.status.degraded, page);
      all.vdis.push_back(std::move(vdi));
    }
  }
  if (!listed.empty()) return all;

  listed = pages(VdiPage{}, VdiList{0, name});
  std::map<std::uint64_t, VdiDetailsEntry> details;  // by identity, which outlasts a snapshot
  std::map<std::string, std::string> pins;
  std::map<std::uint32_t, VdiStatus> by_vid;
  for (const auto& page : pages(VdiDetailsPage{}, VdiDetails{name}))
    for (const auto& entry : page.entries) details.emplace(entry.identity, entry);
  for (const auto& page : pages(PinPage{}, VdiPins{}))
    for (const auto& pin : page.pins) pins[pin.vdi] = pin.node;
  for (const auto& page : pages(WeakVdiPage{}, WeakVdis{}))
    for (const auto& vdi : page.vdis) by_vid[vdi.vid].weak = vdi;
  for (const auto& page : pages(DegradedVdiPage{}, DegradedVdis{})) {
    add_health(page);
    for (const auto& vdi : page.vdis) by_vid[vdi.vid].degraded = with_cause(vdi, page);
  }
  for (VdiPage& page : listed)
    for (VdiEntry& vdi : page.vdis) {
      vdi.status = {details[vdi.taken], pins[vdi.name], by_vid[vdi.vid].weak, by_vid[vdi.vid].degraded};
      if (vdi.status.details.pool.empty()) vdi.status.details.pool = cluster::default_pool_name;
      all.vdis.push_back(std::move(vdi));
    }
  return all;
}

}  // namespace sd::client
