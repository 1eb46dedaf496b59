// `dog mirror`.
#pragma once
#include "apps/dog/commands.hpp"

namespace sd::dog {

void add_mirror_commands(CLI::App& app, const Options& options, Client& client);

}  // namespace sd::dog
