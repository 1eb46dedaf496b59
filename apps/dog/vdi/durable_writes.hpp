// The option --durable-writes, and `dog vdi set`.
#pragma once
#include <optional>
#include <string>

#include "apps/dog/commands.hpp"

namespace sd::dog {

// `whose` follows "each write" in the help.
CLI::Option* add_durable_writes_option(CLI::App* command, std::optional<bool>& on, const std::string& whose);
// Before a command changes anything: throws if a setting is given and the cluster cannot store it.
void expect_durable_writes(Client& client, std::optional<bool> on);

// "on", "off", or "on (set for pool 'fast')".
std::string durable_writes_text(const client::VdiDetailsEntry& vdi);
// Adds "durable_writes", which counts the pool's setting too, and "own_durable_writes".
void add_durable_writes(json& out, const client::VdiDetailsEntry& vdi);

void add_set_command(CLI::App& vdi, const Options& options, Client& client);

}  // namespace sd::dog
