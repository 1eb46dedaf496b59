// The bytes of a log command at any format level: tagged from tagged_level on, and positional below.
#pragma once
#include "core/cluster/commands.hpp"

namespace sd::compat {

// Nothing if the level has no format that keeps all of the command.
std::optional<std::string> encode_command(const cluster::Command& command, Level level);
// Reads the formats of all levels up to `level`.
std::optional<cluster::Command> decode_command(std::string_view bytes, Level level = newest_level);

}  // namespace sd::compat
