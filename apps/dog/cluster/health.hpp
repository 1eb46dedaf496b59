// What commands say about the health of the cluster and of single VDIs.
#pragma once
#include <map>
#include <nlohmann/json_fwd.hpp>
#include <string>

#include "apps/dog/commands.hpp"
#include "apps/dog/output/table.hpp"
#include "core/health/degraded_report.hpp"

namespace sd::dog {

// What the contacted node says of the cluster, and what each other node says of itself.
client::CheckReport ask_for_findings(const Options& options, Client& client);

// The degraded VDIs and snapshots, as the contacted node knows them.
class VdiHealth {
 public:
  VdiHealth(const Options& options, Client& client);

  // Adds "degraded", which is null if that is not known, and for a degraded VDI "degradation".
  void add_to(json& out, const client::VdiEntry& vdi) const;
  // Appends ", degraded: 2 of 3 copies" to a table cell, except under `-o plain`.
  Table::Cell marked(std::string text, const client::VdiEntry& vdi) const;
  // A sentence with the cause; empty if the VDI has all its copies, or the node runs an older release.
  std::string text(const client::VdiEntry& vdi) const;
  bool is_degraded(const client::VdiEntry& vdi) const { return degraded_.contains(vdi.vid); }

 private:
  struct Degraded {
    cluster::Shortfall shortfall;
    std::string cause;
  };
  std::map<std::uint32_t, Degraded> degraded_;  // by vid
  bool supported_ = true, current_ = false;
};

// After a change that has succeeded, so it never throws.
void warn_if_degraded(const Options& options, Client& client, const client::VdiEntry& vdi);

// Empty with a leader. Otherwise a sentence that says that the member list may be out of date.
std::string stale_members_warning(const client::ClusterReport& report);

}  // namespace sd::dog
