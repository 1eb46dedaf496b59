// dog vdi map, unmap and mapped: VDIs as block devices of this host.
#pragma once
#include "apps/dog/commands.hpp"

namespace sd::dog {

void add_map_commands(CLI::App& app, const Options& options, Client& client);

}  // namespace sd::dog
