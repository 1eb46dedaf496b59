#include "apps/dog/node/node_names.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "apps/dog/commands.hpp"
#include "core/api/printable_text.hpp"
#include "core/base/node_labels.hpp"

namespace sd::dog {

namespace {

const client::NodeEntry* node_by_address_or_id(const client::ClusterReport& report, const std::string& wanted) {
  const client::NodeEntry* found = nullptr;
  for (const auto& node : report.nodes) {
    if (node.address == wanted && node.up) return &node;
    if (node.address != wanted && !id_text(node.id).starts_with(wanted)) continue;
    if (found && found->address == wanted)
      throw CommandError(exit_code::usage,
                         fmt::format("several nodes have had the address {}; use the node ID", wanted));
    if (found)
      throw CommandError(exit_code::usage, fmt::format("'{}' matches several node IDs; give a longer prefix", wanted));
    found = &node;
  }
  return found;
}

const client::NodeEntry* node_by_host(const Options& options, const client::ClusterReport& report,
                                      const std::string& wanted) {
  const auto address = runtime::parse_address(wanted, options.port);
  return address ? node_by_address_or_id(report, to_string(*address)) : nullptr;
}

// A host name also stands for that host's node on the default port, which need not be the one that got the name.
const client::NodeEntry* node_by_name(const Options& options, const NodeNames& names,
                                      const client::ClusterReport& report, const std::string& wanted) {
  const auto named =
      std::ranges::find_if(report.nodes, [&](const auto& node) { return names.is_called(node, wanted); });
  if (named == report.nodes.end()) return nullptr;
  const std::string usual = fmt::format("{}:{}", named->address.substr(0, named->address.rfind(':')), options.port);
  const std::string displaced = fmt::format("{}-{}", wanted, options.port);
  for (const auto& node : report.nodes)
    if (node.id != named->id &&
        (names.is_called(node, wanted) || id_text(node.id) == wanted ||
         (node.address == usual && names.is_called(node, displaced) && node_by_host(options, report, wanted) == &node)))
      throw CommandError(exit_code::usage, fmt::format("'{}' could mean {} or {}; use the address", wanted,
                                                       named->address, node.address));
  return &*named;
}

}  // namespace

NodeNames::NodeNames(const Options& options, Client& client) : plain_(options.output == "plain") {
  try {
    const auto cluster = cluster_report(client);
    for (const auto& node : cluster.nodes) ids_.emplace(node.address, node.id);
    const auto report = client.report<client::NodeLabelReport>(client::NodeLabelList{});
    recorded_ = report.recorded;
    for (const auto& entry : report.nodes) labels_[entry.id] = {entry};
    if (!recorded_) ask_each_node(options, cluster);
  } catch (const CommandError&) {
    labels_.clear();  // commands then show addresses
  }
}

void NodeNames::ask_each_node(const Options& options, client::ClusterReport cluster) {
  for (auto& node : cluster.nodes) node.witness = false;  // ask_all_nodes skips witnesses
  std::map<std::string, std::size_t> claims;
  for (const auto& [node, report] : ask_all_nodes<client::NodeLabelReport>(options, cluster, client::NodeLabelList{})) {
    if (!report || report->own.id != node.id) continue;
    Labels& labels = labels_[node.id] = {report->own};
    if (labels.name.empty()) labels.name = labels.host_name = report->host_name;
    ++claims[labels.name];
  }
  for (const auto& node : cluster.nodes)
    if (Labels& labels = labels_[node.id]; !labels.host_name.empty() && claims[labels.name] > 1)
      labels.name += "-" + node.address.substr(node.address.rfind(':') + 1);
}

std::string NodeNames::text(NodeId id, const std::string& address) const {
  const std::string name = of(id).name;
  return client::printable(plain_ || name.empty() ? address : fmt::format("{} ({})", name, address));
}

json NodeNames::as_json(NodeId id) const { return text_or_null(of(id).name); }
json NodeNames::as_json(const client::NodeEntry& node) const { return as_json(node.id); }
json NodeNames::as_json(const std::string& address) const { return as_json(id_at(address)); }

void NodeNames::add_to(json& out, NodeId id) const {
  const Labels labels = of(id);
  out["name"] = text_or_null(labels.name);
  out["class"] = text_or_null(labels.node_class);
  out["location"] = json::object();
  for (std::string_view left = labels.location; !left.empty();) {
    const LocationPair pair = take_location_pair(left);
    out["location"][std::string(pair.key)] = pair.value;
  }
}

const client::NodeEntry& find_node(const Options& options, Client& client, const client::ClusterReport& report,
                                   const std::string& wanted) {
  if (!wanted.empty()) {
    if (const auto* found = node_by_name(options, client.names(), report, wanted)) return *found;
    if (const auto* found = node_by_address_or_id(report, wanted)) return *found;
    if (const auto* found = node_by_host(options, report, wanted)) return *found;
  }
  throw CommandError(exit_code::missing, fmt::format("node '{}' not found; see `dog node list`", wanted));
}

Client client_of(const Options& options, const client::NodeEntry& node) {
  return {options, runtime::split_address(node.address, {}).value(), options.timeout_s};
}

}  // namespace sd::dog
