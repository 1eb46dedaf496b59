// `dog vdi limit`.
#pragma once
#include <string>

#include "apps/dog/commands.hpp"

namespace sd::dog {

void add_limit_command(CLI::App& vdi, const Options& options, Client& client);

// With a timeout that also covers the time for which the requests of a transfer wait for the limits of this VDI.
Options allowing_for_limits(Options options, const std::string& name);

}  // namespace sd::dog
