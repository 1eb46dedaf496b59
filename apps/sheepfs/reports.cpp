#include "apps/sheepfs/reports.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <vector>

#include "core/admin/cluster_view.hpp"
#include "core/api/printable_text.hpp"
#include "core/base/redundancy.hpp"
#include "core/health/cluster_check.hpp"
#include "core/health/degraded_report.hpp"

namespace sd::sheepfs {

namespace {

using json = nlohmann::ordered_json;

std::string plain(const json& value) {
  if (value.is_string()) return client::printable(value.get<std::string>());
  if (value.is_boolean()) return value.get<bool>() ? "yes" : "no";
  if (value.is_null()) return "-";
  if (!value.is_array()) return value.dump();
  std::string all;
  for (const json& one : value) all += (all.empty() ? "" : ", ") + plain(one);
  return all.empty() ? "-" : all;
}

// An object becomes lines of names and values, a list of objects a table.
std::string as_text(const json& value) {
  std::string text;
  if (value.is_object()) {
    std::size_t width = 0;
    for (const auto& [name, one] : value.items()) width = std::max(width, name.size());
    for (const auto& [name, one] : value.items()) text += fmt::format("{:<{}}  {}\n", name, width, plain(one));
    return text;
  }
  if (value.empty()) return text;
  std::vector<std::size_t> widths;
  for (const auto& [name, one] : value.front().items()) {
    std::size_t width = name.size();
    for (const json& row : value) width = std::max(width, plain(row.at(name)).size());
    widths.push_back(width);
  }
  const auto line = [&](auto&& cell) {
    std::string row;
    std::size_t column = 0;
    for (const auto& [name, one] : value.front().items()) row += fmt::format("{:<{}}  ", cell(name), widths[column++]);
    text += row.substr(0, row.find_last_not_of(' ') + 1) + "\n";
  };
  line([](const std::string& name) { return name; });
  for (const json& row : value) line([&](const std::string& name) { return plain(row.at(name)); });
  return text;
}

// Recovery also ends when there are too few zones or nodes for all copies.
bool is_redundant(const std::expected<client::CheckReport, int>& check) {
  return check && std::ranges::none_of(check->findings, client::questions_redundancy);
}

std::expected<json, int> cluster_info(Cluster& cluster) {
  const auto r = cluster.report<client::ClusterReport>(client::ClusterStatus{});
  if (!r) return std::unexpected(r.error());
  const auto check = cluster.report<client::CheckReport>(client::ClusterCheck{});
  return json{{"formatted", r->formatted},
              {"serving", r->serving},
              {"trouble", r->trouble},
              {"redundancy", r->copies == 0 ? "-" : to_string(redundancy_of(r->copies, r->policy))},
              {"nodes", r->nodes.size()},
              {"nodes_up", client::nodes_known_up(*r)},
              {"epoch", r->epoch},
              {"redundant", r->clean_epoch == r->epoch && is_redundant(check)},
              {"disks", r->vdis},
              {"bytes", r->vdi_bytes},
              {"waits_for", r->waits_for}};
}

std::expected<json, int> cluster_check(Cluster& cluster) {
  const auto r = cluster.report<client::CheckReport>(client::ClusterCheck{});
  if (!r) return std::unexpected(r.error());
  const auto status = cluster.report<client::ClusterReport>(client::ClusterStatus{});
  if (!status) return std::unexpected(status.error());
  // Only a node itself knows the state of its drives.
  std::vector<client::NodeFindings> others;
  for (const client::NodeEntry& node : status->nodes) {
    if (!node.up || node.witness || node.id == status->node) continue;
    auto own = Cluster::report_of<client::CheckReport>(node.address, client::ClusterCheck{});
    others.push_back({node.address, own ? std::optional(std::move(*own)) : std::nullopt});
  }
  const client::CheckReport joined = client::join_findings(*r, others);
  json findings = json::array();
  for (const auto& finding : joined.findings) {
    const char* severity = finding.severity == client::Severity::error     ? "error"
                           : finding.severity == client::Severity::warning ? "warning"
                                                                           : "note";
    findings.push_back({{"severity", severity}, {"finding", finding.text}});
  }
  return findings;
}

// A label is null if the log does not have it.
json with_labels(json node, std::uint64_t id, const std::expected<client::NodeLabelReport, int>& labels) {
  client::NodeLabelEntry own;
  if (labels)
    for (const client::NodeLabelEntry& entry : labels->nodes)
      if (entry.id == id) own = entry;
  const auto label = [](const std::string& text) { return text.empty() ? json() : json(text); };
  node.update({{"name", label(own.name)}, {"class", label(own.node_class)}, {"location", label(own.location)}});
  return node;
}

std::expected<json, int> node_list(Cluster& cluster) {
  const auto nodes = cluster.nodes();
  if (!nodes) return std::unexpected(nodes.error());
  const auto labels = cluster.report<client::NodeLabelReport>(client::NodeLabelList{});
  json list = json::array();
  for (const auto& node : *nodes)
    list.push_back(with_labels({{"number", list.size()},
                                {"id", id_text(node.id)},
                                {"address", node.address},
                                {"zone", node.zone},
                                {"vnodes", node.vnodes},
                                {"up", node.up},
                                {"leader", node.leader},
                                {"voter", node.voter}},
                               node.id, labels));
  return list;
}

std::expected<json, int> node_info(const std::string& address) {
  const auto r = Cluster::report_of<client::NodeReport>(address, client::NodeDetail{});
  if (!r) return std::unexpected(r.error());
  const json info{{"id", id_text(r->id)},          {"address", r->address}, {"zone", r->zone},
                  {"vnodes", r->vnodes},           {"serving", r->serving}, {"trouble", r->trouble},
                  {"leader", r->leader},           {"epoch", r->epoch},     {"space_free", r->space_free},
                  {"space_total", r->space_total}, {"objects", r->objects}};
  return with_labels(info, r->id, Cluster::report_of<client::NodeLabelReport>(address, client::NodeLabelList{}));
}

std::expected<json, int> node_stat(const std::string& address) {
  const auto r = Cluster::report_of<client::NodeReport>(address, client::NodeDetail{});
  if (!r) return std::unexpected(r.error());
  return json{{"reads", r->reads},
              {"read_bytes", r->read_bytes},
              {"writes", r->writes},
              {"write_bytes", r->write_bytes},
              {"flushes", r->flushes},
              {"nbd_connections", r->nbd_connections},
              {"client_connections", r->client_connections},
              {"peer_links", r->peer_links},
              {"journal_used", r->journal_used},
              {"dirty_bytes", r->dirty_bytes},
              {"buffers", r->buffers}};
}

std::expected<json, int> node_recovery(const std::string& address) {
  const auto r = Cluster::report_of<client::RecoveryReport>(address, client::NodeRecovery{});
  if (!r) return std::unexpected(r.error());
  const auto check = Cluster::report_of<client::CheckReport>(address, client::ClusterCheck{});
  return json{{"enabled", r->enabled},
              {"redundant", r->clean_epoch == r->epoch && is_redundant(check)},
              {"sweeping", r->sweeping},
              {"objects_open", r->open},
              {"copied_objects", r->pulled_objects},
              {"copied_bytes", r->pulled_bytes},
              {"repaired_blocks", r->repaired_blocks},
              {"lost_blocks", r->lost_blocks},
              {"scrubbed_objects", r->scrubbed_objects},
              {"scrub_passes", r->scrub_passes}};
}

}  // namespace

std::expected<std::string, int> read_report(Cluster& cluster, Report report, std::size_t node, bool as_json) {
  std::string address;
  if (report >= Report::node_info) {
    const auto members = cluster.nodes();
    if (!members) return std::unexpected(members.error());
    if (node >= members->size()) return std::unexpected(ENOENT);
    address = (*members)[node].address;
  }
  const auto made = [&]() -> std::expected<json, int> {
    switch (report) {
      case Report::cluster_info: return cluster_info(cluster);
      case Report::cluster_check: return cluster_check(cluster);
      case Report::node_list: return node_list(cluster);
      case Report::node_info: return node_info(address);
      case Report::node_stat: return node_stat(address);
      case Report::node_recovery: return node_recovery(address);
    }
    return std::unexpected(ENOENT);
  }();
  if (!made) return std::unexpected(made.error());
  if (as_json) return made->dump(2) + "\n";
  if (report == Report::cluster_check && made->empty()) return "All is well.\n";
  return as_text(*made);
}

}  // namespace sd::sheepfs
