// `dog vdi move`, and the pins that it sets.
#pragma once
#include "apps/dog/commands.hpp"

namespace sd::dog {

void add_move_command(CLI::App& vdi, const Options& options, Client& client);

}  // namespace sd::dog
