#include <algorithm>
#include <string>
#include <utility>

#include "core/base/ids.hpp"
#include "core/health/drive_findings.hpp"
#include "core/services/monitor/view_json.hpp"
#include "core/services/monitor/views.hpp"

namespace sd::monitor {

namespace {

// In the words of `dog node list`, `dog node info` and `dog cluster df`.
std::string node_state(const Look& look, const Look::Node& node) {
  const client::NodeEntry& entry = node.entry;
  std::string text = node.is_silent() ? "no reply" : entry.up ? "up" : entry.placed ? "down (grace)" : "down (out)";
  if (entry.draining) text += entry.is_retired() ? ", drained" : ", draining";
  if (entry.maintenance_s > 0) text += ", maintenance";
  if (entry.awaited) text += ", awaited";
  if (node.slow.slow) text += ", slow";
  if (node.slow.flapping) text += ", flapping";
  if (node.slow.sidelined) text += ", sidelined";
  if (!node.report) return text;
  if (!node.report->serving && !entry.witness) text += ", not serving";
  if (node.report->full) text += ", full";
  const auto failed = std::ranges::count_if(look.findings.findings, [&](const client::Finding& finding) {
    return finding.node == entry.address && client::is_failed_drive(finding);
  });
  if (failed > 0) text += ", " + std::to_string(failed) + (failed == 1 ? " drive failed" : " drives failed");
  return text;
}

std::string node_role(const client::NodeEntry& entry) {
  std::string role = entry.leader ? "leader" : entry.voter ? "voter" : "member";
  if (entry.vnodes == 0) role += entry.witness ? ", witness" : ", gateway";
  return role;
}

// dog may refuse a host's name as ambiguous if another node of that host is called NAME-PORT.
std::string dog_argument(const Look& look, const Look::Node& node) {
  const std::string prefix = node.labels.name + "-";
  const auto is_namesake = [&](const Look::Node& other) { return other.labels.name.starts_with(prefix); };
  const bool unique =
      look.labels_recorded && !node.labels.name.empty() && std::ranges::none_of(look.nodes, is_namesake);
  return unique ? node.labels.name : id_text(node.entry.id);
}

json node_row(const ClusterStory& story, const Look::Node& node) {
  const Look& look = story.last();
  const client::NodeEntry& entry = node.entry;
  const client::NodeReport report = node.report.value_or(client::NodeReport{});
  const std::string state = node_state(look, node);
  const auto grace = story.grace().left(entry.id);
  return {{"id", id_text(entry.id)},
          {"name", node.name()},
          {"argument", dog_argument(look, node)},
          {"address", entry.address},
          {"class", node.labels.node_class},
          {"location", node.labels.location},
          {"zone", node.default_zone ? "auto" : std::to_string(entry.zone)},
          {"role", node_role(entry)},
          {"vnodes", entry.vnodes},
          {"release", if_known(!node.release.empty(), node.release)},
          {"state", state},
          {"tone", !node.report    ? "error"
                   : state == "up" ? "good"
                                   : "warning"},
          {"trouble", entry.witness ? "" : report.trouble},
          {"up", entry.up},
          {"replies", node.report.has_value()},
          {"draining", entry.draining},
          {"sidelined", node.slow.sidelined},
          {"grace", grace ? json{{"seconds_left", grace->seconds}, {"at_most", grace->at_most}} : json()},
          {"size", if_known(report.space_total > 0, report.space_total)},
          {"free", if_known(report.space_total > 0, std::min(report.space_free, report.space_total))},
          {"clients", if_known(node.report.has_value(), node.clients.size())},
          {"io", io_json(story.rates_of(node))}};
}

json drive_rows(const std::vector<client::NodeDrive>& drives) {
  static constexpr std::string_view states[] = {"starting", "used", "emptying", "leaving", "refused", "gone"};
  static_assert(std::size(states) == std::to_underlying(client::DiskState::count_));
  json rows = json::array();
  for (const client::NodeDrive& drive : drives)
    rows.push_back(
        {{"path", drive.path},
         {"state", drive.state < client::DiskState::count_ ? states[std::to_underlying(drive.state)] : "unknown"},
         {"reason", drive.why},
         {"store", drive.store},
         {"objects", drive.objects},
         {"size", if_known(drive.total > 0, drive.total)},
         {"free", if_known(drive.total > 0, std::min(drive.free, drive.total))}});
  return rows;
}

}  // namespace

json nodes_view(const ClusterStory& story) {
  json rows = json::array();
  for (const Look::Node& node : story.last().nodes) rows.push_back(node_row(story, node));
  return rows;
}

json node_view(const ClusterStory& story, std::string_view id) {
  const Look& look = story.last();
  const auto node = std::ranges::find_if(look.nodes, [&](const auto& each) { return id_text(each.entry.id) == id; });
  if (node == look.nodes.end()) return {};
  json out = node_row(story, *node);
  out["objects"] = node->report ? json(node->report->objects) : json();
  out["drives"] = node->drives ? drive_rows(*node->drives) : json();
  out["pools"] = json::array();
  if (!look.pools) return out;
  for (const client::PoolEntry& pool : *look.pools)
    if (std::ranges::count(pool.nodes, node->entry.id, &client::PoolNode::id) > 0) out["pools"].push_back(pool.name);
  return out;
}

}  // namespace sd::monitor
