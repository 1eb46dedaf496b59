// Failures of backups and of the other commands of dog, with their exit codes.
#pragma once
#include <stdexcept>
#include <string>

namespace sd::backup {

// Documented in docs/troubleshooting.md and in `dog --help`; they stay what they are.
namespace exit_code {
inline constexpr int ok = 0, failed = 1, system = 2, exists = 3, full = 4, missing = 5, unhealthy = 6, unformatted = 7,
                     not_now = 8, in_use = 9, usage = 64;
}

// Ends a command. Thrown and caught in the backup libraries, runtime/map and apps/ only.
struct CommandError : std::runtime_error {
  CommandError(int exit, const std::string& message) : std::runtime_error(message), code(exit) {}
  int code;
};

// The cluster cannot read or write that: nobody has good data there any more, or too many nodes are away.
struct IoError : CommandError {
  using CommandError::CommandError;
};

// The node's release or the cluster's format level does not have the request.
struct NotSupported : CommandError {
  using CommandError::CommandError;
};

}  // namespace sd::backup
