// `dog cluster reweight`, and the finding that recommends it.
#pragma once
#include "apps/dog/commands.hpp"

namespace sd::dog {

// `only`: a pool, or empty for all.
void reweight(const Options& options, Client& client, const std::string& only, bool dry_run);
// Adds a note for each group of pools that would hold at least a tenth more. It needs a reply from every node.
void add_balance_findings(const Options& options, Client& client, client::CheckReport& report);

}  // namespace sd::dog
