// Commands about slow and flapping nodes, and what `dog node list` shows of them.
#pragma once
#include <map>

#include "apps/dog/commands.hpp"

namespace sd::dog {

void add_sideline_commands(CLI::App& app, const Options& options, Client& client);

// By node id, joined from the reports of all nodes that reply at once. Older releases report nothing.
std::map<std::uint64_t, client::SlowNode> slow_nodes(Options options, const client::ClusterReport& cluster);
// As in ", slow, sidelined"; empty for a node without trouble.
std::string slow_text(const client::SlowNode& node);

}  // namespace sd::dog
