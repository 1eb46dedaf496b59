#include "apps/dog/cluster/health.hpp"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "apps/dog/security/certificate_findings.hpp"
#include "core/api/printable_text.hpp"
#include "core/health/cluster_check.hpp"

namespace sd::dog {

client::CheckReport ask_for_findings(const Options& options, Client& client) {
  auto report = client.report<client::CheckReport>(client::ClusterCheck{});
  auto cluster = cluster_report(client);
  std::erase_if(cluster.nodes, [&](const auto& node) { return node.id == cluster.node; });
  add_certificate_findings(options, cluster, report);
  std::vector<client::NodeFindings> others;
  for (auto& answer : ask_all_nodes<client::CheckReport>(options, cluster, client::ClusterCheck{}))
    others.push_back({answer.node.address, std::move(answer.report), client.names().text(answer.node)});
  return client::join_findings(std::move(report), others);
}

void add_space_causes(const Options& options, Client& client, client::VdiListing& listing) {
  if (!listing.recovering || listing.causes.empty()) return;
  Options briefly = options;
  briefly.timeout_s = 1;
  const std::string full = client::recovery_lacks_space(ask_for_findings(briefly, client));
  if (full.empty()) return;
  for (std::string& cause : listing.causes) cause += ". " + full;
}

void add_health(json& out, const client::VdiListing& listing, const client::VdiEntry& vdi) {
  const auto& degraded = vdi.status.degraded;
  out["degraded"] = degraded || listing.current ? json(degraded.has_value()) : json();
  if (degraded)
    out["degradation"] = {
        {"available", degraded->available}, {"wanted", degraded->copies}, {"cause", listing.causes[degraded->cause]}};
}

std::string health_text(const client::VdiListing& listing, const client::VdiEntry& vdi) {
  if (listing.reports_health && !listing.current)
    return "possibly degraded: the contacted node cannot reach a majority";
  if (!vdi.status.degraded) return {};
  const auto shortfall = client::shortfall_of(*vdi.status.degraded);
  const int spare = shortfall.available - shortfall.wanted.data;
  return fmt::format("degraded: at worst {}, which {}. Cause: {}", to_string(shortfall),
                     spare < 0
                         ? "is too few to read"
                         : "tolerates " + counted(static_cast<std::uint64_t>(spare), "more failure", "more failures"),
                     client::printable(listing.causes[vdi.status.degraded->cause]));
}

void warn_if_degraded(const Options& options, Client& client, const client::VdiEntry& vdi) {
  try {
    auto listing = list_vdis(client, vdi.name);
    add_space_causes(options, client, listing);
    if (const auto& now = listing.vdis.front(); now.status.degraded)
      fmt::print(stderr, "warning: VDI '{}' is {}\n", client::printable(vdi.name), health_text(listing, now));
  } catch (const CommandError& error) {
    fmt::print(stderr, "warning: cannot tell whether VDI '{}' is degraded: {}\n", client::printable(vdi.name),
               error.what());
  }
}

std::string stale_members_warning(const client::ClusterReport& report) {
  if (report.leader != 0) return {};
  return "the contacted node has no leader, so this is the last state that it knows; see `dog cluster info`";
}

}  // namespace sd::dog
