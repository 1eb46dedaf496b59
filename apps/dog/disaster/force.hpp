// `dog cluster recover force`: continues after nodes or drives are lost for good.
#pragma once
#include "apps/dog/commands.hpp"

namespace sd::dog {

void add_force_command(CLI::App& recover, const Options& options, Client& client);

struct ForceOptions {
  bool yes = false, own_log = false, were_cut_off = false;
};

// Waits until the node has read its log and its drives.
client::NodeReport report_after_start(const Options& options, Client& client);

// Without a majority: one node founds a new cluster log. With `own_log` that is the contacted node, and else the one
// with the newest log. `cluster` is that node's report.
void replace_log(const Options& options, Client& client, const client::ClusterReport& cluster,
                 const ForceOptions& force);

}  // namespace sd::dog
