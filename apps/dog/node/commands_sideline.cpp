#include "apps/dog/node/commands_sideline.hpp"

#include <fmt/format.h>

#include <memory>
#include <nlohmann/json.hpp>

namespace sd::dog {

namespace {

void switch_sidelining(const Options& options, Client& client, const std::string& setting) {
  if (!setting.empty()) client.call(client::ClusterSideline{setting == "on"});
  const bool enabled = client.report<client::SlowNodeReport>(client::SlowNodes{}).sidelining;
  if (options.json)
    fmt::print("{}\n", json({{"enabled", enabled}}).dump(2));
  else if (enabled)
    fmt::print("Slow and flapping nodes are taken out of the write path.\n");
  else
    fmt::print("Slow and flapping nodes stay in the write path.\n");
}

void readmit_node(const Options& options, Client& client, const std::string& name) {
  const auto report = cluster_report(client);
  const client::NodeEntry& node = find_node(options, client, report, name);
  client.call(client::NodeReadmit{node.id});
  if (options.json)
    fmt::print("{}\n", json({{"id", id_text(node.id)}, {"sidelined", false}}).dump(2));
  else
    fmt::print("{} takes writes while it is up. It is sidelined again if it is still slow.\n",
               client.names().text(node));
}

}  // namespace

std::map<std::uint64_t, client::SlowNode> slow_nodes(Options options, const client::ClusterReport& cluster) {
  options.timeout_s = 1;
  std::map<std::uint64_t, client::SlowNode> joined;
  for (const auto& answer : ask_all_nodes<client::SlowNodeReport>(options, cluster, client::SlowNodes{}))
    for (const client::SlowNode& node : answer.report.value_or(client::SlowNodeReport{}).nodes) {
      client::SlowNode& known = joined[node.id];
      known = {node.id, known.slow || node.slow, known.flapping || node.flapping, known.sidelined || node.sidelined};
    }
  return joined;
}

std::string slow_text(const client::SlowNode& node) {
  return std::string(node.slow ? ", slow" : "") + (node.flapping ? ", flapping" : "") +
         (node.sidelined ? ", sidelined" : "");
}

void add_sideline_commands(CLI::App& app, const Options& options, Client& client) {
  auto word = std::make_shared<std::string>();
  auto* sub = app.get_subcommand("cluster")->add_subcommand(
      "sideline", "Show or set whether slow and flapping nodes are taken out of the write path");
  sub->footer(examples({{"dog cluster sideline", "show the setting"},
                        {"dog cluster sideline off", "keep all nodes in the write path, however slow"}}));
  sub->add_option("SETTING", *word, "on or off")->check(CLI::IsMember({"on", "off"}));
  sub->callback([&options, &client, word] { switch_sidelining(options, client, *word); });

  sub = app.get_subcommand("node")->add_subcommand("readmit", "Return a sidelined node to the write path at once");
  sub->footer(examples({{"dog node readmit 10.0.0.4:7000", "skip its delay and trial after a repair"}}));
  sub->add_option("NODE", *word, "Node name, address, ID or ID prefix")->required();
  sub->callback([&options, &client, word] { readmit_node(options, client, *word); });
}

}  // namespace sd::dog
