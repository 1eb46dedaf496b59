// `dog vdi move`, and the pins that it sets.
#pragma once
#include <map>
#include <string>

#include "apps/dog/commands.hpp"

namespace sd::dog {

void add_move_command(CLI::App& vdi, const Options& options, Client& client);

// The address of the node that each pinned VDI is pinned to, by name. Empty if the node's release has no pins.
std::map<std::string, std::string> pinned_vdis(Client& client);

}  // namespace sd::dog
