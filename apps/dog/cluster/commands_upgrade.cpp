// dog upgrade: from one release to the next, one node after the other.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>

#include "apps/dog/commands.hpp"
#include "apps/dog/node/first_labels.hpp"
#include "apps/dog/output/table.hpp"

namespace sd::dog {

namespace {

std::string joined(const NodeNames& names, const std::vector<std::string>& addresses) {
  std::string text;
  for (const std::string& address : addresses) text += (text.empty() ? "" : ", ") + names.text(address);
  return text;
}

void status(const Options& options, Client& client) {
  auto report = client.report<client::UpgradeReport>(client::UpgradeStatus{});
  const auto cluster = cluster_report(client);
  // As everywhere else.
  std::ranges::stable_sort(report.members, {}, [&](const client::MemberLevel& member) {
    return std::ranges::find(cluster.nodes, member.address, &client::NodeEntry::address) - cluster.nodes.begin();
  });
  std::map<std::string, std::string> programs;  // by address
  for (const auto& answer : ask_all_nodes<client::UpgradeReport>(options, cluster, client::UpgradeStatus{}))
    if (answer.report) programs[answer.node.address] = answer.report->program;
  // The next level is the one that the node with the newest program brings.
  unsigned next = report.level;
  for (const auto& member : report.members) next = std::max<unsigned>(next, member.newest);
  if (report.possible > report.level) next = report.possible;
  std::vector<std::string> missing;
  json nodes = json::array();
  Table table({{"NODE"}, {"STATE"}, {"RELEASE"}, {"LEVEL", Table::Align::right}});
  for (const auto& member : report.members) {
    const auto program = member.up ? programs.find(member.address) : programs.end();
    const bool known = program != programs.end();
    if (member.newest < next) missing.push_back(member.address);
    nodes.push_back({{"address", member.address},
                     {"name", client.names().as_json(member.address)},
                     {"up", member.up},
                     {"program", known ? json(program->second) : json()},
                     {"newest_level", member.newest}});
    table.add({{client.names().text(member.address)},
               {member.up ? "up" : "down", member.up ? Tone::good : Tone::bad},
               {known ? program->second : "-"},
               {std::to_string(member.newest), member.newest < next ? Tone::warning : Tone::plain}});
  }
  if (options.json) {
    fmt::print("{}\n", json({{"level", report.level},
                             {"next_level", next == report.level ? json() : json(next)},
                             {"missing", missing},
                             {"nodes", nodes}})
                           .dump(2));
    return;
  }
  print(options, table);
  if (options.output == "plain") return;
  if (next == report.level)
    fmt::print("The cluster is at format level {}, the highest that its nodes support; nothing to do.\n", report.level);
  else if (missing.empty())
    fmt::print(
        "The cluster is at format level {}, and all nodes support level {}. They can be downgraded until you run `dog "
        "upgrade finalize`.\n",
        report.level, next);
  else
    fmt::print("The cluster is at format level {}. For level {}, these nodes must still be upgraded: {}\n",
               report.level, next, joined(client.names(), missing));
}

void finalize(const Options& options, Client& client) {
  const FirstLabels labels(options, client);
  client.call(client::UpgradeFinalize{});
  labels.wait_until_recorded(options, client);
  const auto report = client.report<client::UpgradeReport>(client::UpgradeStatus{});
  if (options.json)
    fmt::print("{}\n", json({{"level", report.level}}).dump(2));
  else
    fmt::print("The cluster is at format level {}. Nodes that do not support this level can no longer join.\n",
               report.level);
}

}  // namespace

void add_upgrade_commands(CLI::App& app, const Options& options, Client& client) {
  auto* upgrade = app.add_subcommand("upgrade", "Upgrade the cluster to a new release")->require_subcommand(1);
  auto* sub = upgrade->add_subcommand("status", "Show the release and format level of each node");
  sub->footer(examples({{"dog upgrade status", "the progress of a rolling upgrade"},
                        {"dog --json upgrade status | jq -r '.missing[]'", "the nodes that still need the upgrade"}}));
  sub->callback([&options, &client] { status(options, client); });
  sub = upgrade->add_subcommand("finalize", "Raise the format level; nodes cannot be downgraded afterwards");
  sub->footer(examples({{"dog upgrade finalize", "refused while any node, up or down, has the old release"}}));
  sub->callback([&options, &client] { finalize(options, client); });
}

}  // namespace sd::dog
