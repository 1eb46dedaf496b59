// What can be changed of nodes while they run: how much they log, and how much of the data they get.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <limits>
#include <memory>
#include <nlohmann/json.hpp>

#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/cluster/reweight.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/output/table.hpp"

namespace sd::dog {

namespace {

// --- Log levels

struct Level {
  const char* name;
  std::uint32_t number;      // of syslog
  const char *what, *plain;  // `plain` is for -o plain, and never changes
};
constexpr std::array levels = {
    Level{"error", 3, "failures that stop the node from serving", "what keeps the node from its work"},
    Level{"warning", 4, "also conditions that need attention", "also what an operator should look at"},
    Level{"info", 6, "also changes in the cluster", "also what changes in the cluster"},
    Level{"debug", 7, "also each connection", "also each connection"}};

std::string name_of(std::uint32_t number) {
  const auto found = std::ranges::find(levels, number, &Level::number);
  return found == levels.end() ? std::to_string(number) : found->name;
}

// One node, if it is named; else all that are up.
client::ClusterReport named_nodes(const Options& options, Client& client, const std::string& name) {
  auto report = cluster_report(client);
  if (!name.empty()) report.nodes = {find_node(options, client, report, name)};
  return report;
}

void get_levels(const Options& options, Client& client, const std::string& node) {
  json out = json::array();
  Table table({{"NODE"}, {"LOG LEVEL"}});
  for (const auto& answer :
       ask_all_nodes<std::uint32_t>(options, named_nodes(options, client, node), client::GetLogLevel{})) {
    const std::string level =
        answer.report ? name_of(*answer.report) : unless_plain(options, "no reply", "does not answer");
    out.push_back({{"address", answer.node.address},
                   {"name", client.names().as_json(answer.node)},
                   {"level", answer.report ? json(level) : json()}});
    table.add({{client.names().text(answer.node)}, {level, answer.report ? Tone::plain : Tone::bad}});
  }
  if (options.json)
    fmt::print("{}\n", out.dump(2));
  else
    print(options, table);
}

void set_levels(const Options& options, Client& client, const std::string& level, const std::string& name) {
  const std::uint32_t number = std::ranges::find(levels, level, [](const Level& l) { return l.name; })->number;
  for (const auto& node : named_nodes(options, client, name).nodes)
    if (node.up) client_of(options, node).call(client::SetLogLevel{number});
  get_levels(options, client, name);
}

void list_levels(const Options& options) {
  Table table({{"LEVEL"}, {"WHAT IS LOGGED"}});
  json out = json::array();
  for (const Level& level : levels) {
    out.push_back(level.name);
    table.add({{level.name}, {level.what, Tone::plain, level.plain}});
  }
  if (options.json)
    fmt::print("{}\n", out.dump(2));
  else
    print(options, table);
}

// --- Weights

constexpr unsigned most_vnodes = 1024;  // more cost time, and make nothing more even

void set_vnodes(const Options& options, Client& client, unsigned vnodes, const std::string& name) {
  const auto report = cluster_report(client);
  const auto node = find_node(options, client, report, name.empty() ? id_text(report.node) : name);
  client.call(client::SetNodeWeights{{{node.id, static_cast<std::uint16_t>(vnodes)}}});
  if (options.json)
    fmt::print("{}\n",
               json({{"address", node.address}, {"name", client.names().as_json(node)}, {"vnodes", vnodes}}).dump(2));
  else
    fmt::print("{} now has {}, overriding its --vnodes option. Data is being rebalanced; see `dog node recovery`.\n",
               client.names().text(node), counted(vnodes, "vnode", "vnodes"));
}

}  // namespace

void add_tuning_commands(CLI::App& app, const Options& options, Client& client) {
  auto* node = app.get_subcommand("node");
  auto name = std::make_shared<std::string>(), level = std::make_shared<std::string>();
  const auto named = [&](CLI::App* sub, const char* otherwise) {
    sub->add_option("NODE", *name, fmt::format("Node name, address, ID or ID prefix; default: {}", otherwise));
  };
  auto* log = node->add_subcommand("log", "Control the logging of nodes")->require_subcommand(1);
  auto* log_level = log->add_subcommand("level", "Show or change log levels; a change lasts until the node restarts")
                        ->require_subcommand(1);
  auto* sub = log_level->add_subcommand("get", "Show the log level of nodes");
  sub->footer(examples({{"dog node log level get", "all nodes"}}));
  named(sub, "all");
  sub->callback([&options, &client, name] { get_levels(options, client, *name); });
  sub = log_level->add_subcommand("set", "Set the log level of nodes");
  sub->footer(examples({{"dog node log level set debug 10.0.0.2", "one node"},
                        {"dog node log level set info", "all nodes that are up"}}));
  sub->add_option("level", *level, "New level: error, warning, info or debug")
      ->required()
      ->check(CLI::IsMember({"error", "warning", "info", "debug"}))
      ->type_name("LEVEL");
  named(sub, "all");
  sub->callback([&options, &client, name, level] { set_levels(options, client, *level, *name); });
  sub = log_level->add_subcommand("list", "List the log levels");
  sub->footer(examples({{"dog node log level list", "from least to most verbose"}}));
  sub->callback([&options] { list_levels(options); });

  auto vnodes = std::make_shared<unsigned>(0);
  sub = node->add_subcommand("vnodes", "Manage the weights of nodes")->require_subcommand(1);
  sub = sub->add_subcommand("set", "Set the weight of a node, overriding its --vnodes option");
  sub->footer(examples({{"dog node vnodes set 64 10.0.0.2", "half as much data as a node with 128"}}));
  sub->add_option("vnodes", *vnodes, "Number of vnodes, relative to other nodes")
      ->required()
      ->check(CLI::Range(1u, most_vnodes))
      ->type_name("N");
  named(sub, "the contacted node");
  sub->callback([&options, &client, name, vnodes] { set_vnodes(options, client, *vnodes, *name); });

  auto dry_run = std::make_shared<bool>(false);
  sub = app.get_subcommand("cluster")->add_subcommand("reweight",
                                                      "Set the weights of all nodes so that they fill evenly");
  sub->footer(examples({{"dog cluster reweight --dry-run", "show the new weights"},
                        {"dog cluster reweight", "rebalance until all nodes are about equally full"}}));
  sub->add_flag("-n,--dry-run", *dry_run, "Show the new weights, and change nothing");
  add_pool_option(sub, *name, "Only the nodes of this pool, and of pools that share nodes with it");
  sub->callback([&options, &client, name, dry_run] { reweight(options, client, *name, *dry_run); });
}

}  // namespace sd::dog
