// `dog vdi limit`.
#pragma once
#include "apps/dog/commands.hpp"

namespace sd::dog {

void add_limit_command(CLI::App& vdi, const Options& options, Client& client);

}  // namespace sd::dog
