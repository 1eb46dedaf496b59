#include "apps/dog/disaster/force.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <memory>

#include "apps/dog/disaster/exposure.hpp"
#include "core/api/printable_text.hpp"
#include "core/base/level.hpp"

namespace sd::dog {

namespace force {

struct Arguments {
  std::vector<std::string> nodes;
  bool damaged = false;
  ForceOptions force;
};

void add_once(std::vector<std::uint64_t>& nodes, NodeId id) {
  if (std::ranges::count(nodes, id) == 0) nodes.push_back(id);
}

client::DeclareLoss named_loss(const Options& options, Client& client, const client::ClusterReport& cluster,
                               const Arguments& arguments) {
  client::DeclareLoss loss{.damaged = arguments.damaged};
  for (const std::string& name : arguments.nodes) {
    const client::NodeEntry& node = find_node(options, client, cluster, name);
    const auto missing = std::ranges::find(cluster.missing_drives, node.id, &client::MissingDrives::node);
    if (!node.up)
      add_once(loss.nodes, node.id);
    else if (missing == cluster.missing_drives.end())
      throw CommandError(exit_code::failed, "there is nothing to force: " + client.names().text(node) +
                                                " is up, and no data is waiting for a drive of it");
    else if (std::ranges::count(loss.drives, node.id, &client::MissingDrives::node) == 0)
      loss.drives.push_back(*missing);
  }
  return loss;
}

// Drives come after nodes, in a run of their own: taking a drive back may save what a lost node had.
client::DeclareLoss awaited_loss(const client::ClusterReport& cluster, bool damaged) {
  if (damaged && !cluster.waits_for.empty())
    throw CommandError(
        exit_code::not_now,
        "nodes that are down may have intact copies; start them, or declare them lost without --damaged");
  client::DeclareLoss loss{.damaged = true};
  for (const client::NodeEntry& node : cluster.nodes)
    if (node.awaited) loss.nodes.push_back(node.id);
  for (const client::MissingDrives& missing : cluster.missing_drives)
    if (loss.nodes.empty() && (!damaged || missing.node_is_damaged)) loss.drives.push_back(missing);
  if (loss.nodes.empty() && loss.drives.empty() && !damaged)
    throw CommandError(exit_code::failed,
                       "there is nothing to force: no data is waiting for a node that is down, or for a drive");
  return loss;
}

const client::NodeEntry& entry_of(const client::ClusterReport& cluster, NodeId id) {
  return *std::ranges::find(cluster.nodes, id, &client::NodeEntry::id);
}

std::string warning_of(Client& client, const client::ClusterReport& cluster, const client::DeclareLoss& loss) {
  std::string text;
  if (!loss.nodes.empty()) text += "These nodes will be declared permanently lost:";
  for (const NodeId id : loss.nodes) text += "\n  " + client.names().text(entry_of(cluster, id));
  if (!loss.drives.empty())
    text += std::string(text.empty() ? "" : "\n") + "These drives will be declared permanently lost:";
  for (const client::MissingDrives& missing : loss.drives)
    text += fmt::format("\n  {} of {}", missing.paths.empty() ? "any failed drive" : client::printable(missing.paths),
                        client.names().text(entry_of(cluster, missing.node)));
  text += text.empty() ? "Objects without an intact copy will stop waiting for one.\n"
                       : "\n\n  - Writes stored only there are lost: those objects revert to the version on other "
                         "nodes, or become\n    unreadable if there is none.";
  if (loss.damaged)
    text +=
        "\n  - Writes stored only in a damaged journal are lost: those objects revert to older data.\n"
        "  - An object whose metadata is damaged in every copy is unreadable until it is rewritten.";
  return text;
}

void print_result(const Options& options, const client::ClusterReport& cluster, const client::DeclareLoss& loss,
                  const std::vector<client::Exposure>& exposure) {
  std::size_t drives = 0;
  json nodes = json::array(), drives_of = json::array();
  for (const NodeId id : loss.nodes) nodes.push_back(entry_of(cluster, id).address);
  for (const client::MissingDrives& missing : loss.drives) {
    drives += missing.drives.size();
    drives_of.push_back(entry_of(cluster, missing.node).address);
  }
  if (options.json)
    return fmt::print("{}\n", json({{"given_up", nodes},
                                    {"new_configuration", false},
                                    {"drives_of", drives_of},
                                    {"affected", exposure_json(exposure)}})
                                  .dump(2));
  if (!nodes.empty()) fmt::print("{} declared lost.\n", counted(nodes.size(), "node is", "nodes are"));
  if (drives > 0) fmt::print("{} declared lost.\n", counted(drives, "drive is", "drives are"));
  if (nodes.empty() && drives == 0) fmt::print("The damaged copies are accepted.\n");
  if (!exposure.empty()) fmt::print("When recovery has finished, `dog vdi loss` lists what is lost.\n");
}

void run(const Options& options, Client& client, const Arguments& arguments) {
  report_after_start(options, client);
  const client::ClusterReport cluster = cluster_report(client);
  if (cluster.leader == 0 && (arguments.damaged || !arguments.nodes.empty()))
    throw CommandError(exit_code::not_now,
                       "nodes that are down may have intact copies; start them, or run the command without --damaged "
                       "and without naming nodes to continue without a majority");
  if (cluster.leader == 0) return replace_log(options, client, cluster, arguments.force);
  const bool by_name = client.report<client::NodeReport>(client::NodeDetail{}).stored_level >= disasters_level;
  if (!by_name && !arguments.nodes.empty())
    throw CommandError(exit_code::failed, "naming what is lost needs format level 6; run `dog upgrade finalize`");
  client::DeclareLoss loss = arguments.nodes.empty() ? awaited_loss(cluster, arguments.damaged)
                                                     : named_loss(options, client, cluster, arguments);
  // An older level gives up every node that is down.
  for (const client::NodeEntry& node : cluster.nodes)
    if (!by_name && !node.up && node.placed && node.vnodes > 0) add_once(loss.nodes, node.id);
  const auto exposure = by_name ? exposure_of(options, client, cluster, loss) : std::vector<client::Exposure>{};
  const bool has_preview = by_name && (!loss.nodes.empty() || !loss.drives.empty());
  confirm_loss(warning_of(client, cluster, loss) + (has_preview ? "\n\n" + exposure_text(exposure) : ""),
               arguments.force.yes);
  if (has_preview && arguments.force.yes && !options.json) fmt::print("{}\n", exposure_text(exposure));
  if (by_name)
    client.call(loss);
  else
    client.call(client::RecoverForce{});
  print_result(options, cluster, loss, exposure);
}

}  // namespace force

void add_force_command(CLI::App& recover, const Options& options, Client& client) {
  auto arguments = std::make_shared<force::Arguments>();
  auto* sub = recover.add_subcommand("force", "Declare nodes or drives lost; data stored only on them is lost");
  sub->footer(examples({{"dog cluster recover force", "shows what would be declared lost, and asks"},
                        {"dog cluster recover force node3", "only node3, or if it is up, its missing drives"}}));
  sub->add_option("NODE", arguments->nodes, "Only these nodes; of one that is up, its missing drives");
  sub->add_flag("--yes", arguments->force.yes, "Do not ask for confirmation");
  sub->add_flag("--damaged", arguments->damaged,
                "With all nodes up, accept what damaged journals or metadata have lost");
  sub->add_flag("--own-log", arguments->force.own_log,
                "Without a majority, continue from the contacted node's cluster log instead of the newest");
  sub->add_flag("--were-cut-off", arguments->force.were_cut_off,
                "Without a majority: the lost nodes may have served after the survivors lost contact with them");
  sub->callback([&options, &client, arguments] { force::run(options, client, *arguments); });
}

}  // namespace sd::dog
