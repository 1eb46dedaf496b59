// What commands say about the health of the cluster and of single VDIs.
#pragma once
#include <nlohmann/json_fwd.hpp>
#include <string>

#include "apps/dog/commands.hpp"
#include "apps/dog/output/table.hpp"
#include "core/health/degraded_report.hpp"

namespace sd::dog {

// What the contacted node says of the cluster, and what each other node says of itself.
client::CheckReport ask_for_findings(const Options& options, Client& client);

// If recovery lacks space, adds that to the causes of degraded VDIs. For this it asks all nodes.
void add_space_causes(const Options& options, Client& client, client::VdiListing& listing);
// Adds "degraded", which is null if that is not known, and for a degraded VDI "degradation".
void add_health(json& out, const client::VdiListing& listing, const client::VdiEntry& vdi);
// A sentence with the cause; empty if the VDI has all its copies, or the node runs an older release.
std::string health_text(const client::VdiListing& listing, const client::VdiEntry& vdi);

// After a change that has succeeded, so it never throws.
void warn_if_degraded(const Options& options, Client& client, const client::VdiEntry& vdi);

// Empty with a leader. Otherwise a sentence that says that the member list may be out of date.
std::string stale_members_warning(const client::ClusterReport& report);

}  // namespace sd::dog
