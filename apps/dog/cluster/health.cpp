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

VdiHealth::VdiHealth(const Options& options, Client& client) {
  bool recovering = false;
  try {
    for (const auto& page : client.pages_until_done<client::DegradedVdiPage>(client::DegradedVdis{})) {
      current_ = page.current;
      recovering = page.recovering;
      for (const client::DegradedVdi& vdi : page.vdis) {
        if (vdi.cause >= page.causes.size()) throw client.invalid_reply();
        degraded_[vdi.vid] = {client::shortfall_of(vdi), page.causes[vdi.cause]};
      }
    }
  } catch (const NotSupported&) {
    supported_ = false;
  }
  if (!recovering || degraded_.empty()) return;
  Options briefly = options;
  briefly.timeout_s = 1;
  const std::string full = client::recovery_lacks_space(ask_for_findings(briefly, client));
  if (full.empty()) return;
  for (auto& [vid, vdi] : degraded_) vdi.cause += ". " + full;
}

void VdiHealth::add_to(json& out, const client::VdiEntry& vdi) const {
  const auto at = degraded_.find(vdi.vid);
  if (at == degraded_.end()) {
    out["degraded"] = current_ ? json(false) : json();
    return;
  }
  const auto& [shortfall, cause] = at->second;
  out["degraded"] = true;
  out["degradation"] = {{"available", shortfall.available}, {"wanted", shortfall.wanted.size()}, {"cause", cause}};
}

Table::Cell VdiHealth::marked(std::string text, const client::VdiEntry& vdi) const {
  const auto at = degraded_.find(vdi.vid);
  if (at == degraded_.end()) return {std::move(text)};
  return {text + ", degraded: " + to_string(at->second.shortfall), Tone::warning, text};
}

std::string VdiHealth::text(const client::VdiEntry& vdi) const {
  const auto at = degraded_.find(vdi.vid);
  if (supported_ && !current_) return "possibly degraded: the contacted node cannot reach a majority";
  if (at == degraded_.end()) return {};
  const auto& [shortfall, cause] = at->second;
  const int spare = shortfall.available - shortfall.wanted.data;
  return fmt::format("degraded: at worst {}, which {}. Cause: {}", to_string(shortfall),
                     spare < 0
                         ? "is too few to read"
                         : "tolerates " + counted(static_cast<std::uint64_t>(spare), "more failure", "more failures"),
                     client::printable(cause));
}

void warn_if_degraded(const Options& options, Client& client, const client::VdiEntry& vdi) {
  try {
    if (const VdiHealth health(options, client); health.is_degraded(vdi))
      fmt::print(stderr, "warning: VDI '{}' is {}\n", client::printable(vdi.name), health.text(vdi));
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
