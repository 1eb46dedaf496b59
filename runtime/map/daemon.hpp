// The background processes of a mapping: its supervisor, and a parent that restarts it. Neither is in the I/O path.
#pragma once
#include "runtime/map/registry.hpp"

namespace sd::map {

// Forks, so the caller must have one thread. `socket` is the connection that the kernel uses, or -1 if it was lost with
// an earlier supervisor. The new process ends at once if the mapping is not stored or already has a supervisor.
void start_supervisor(const Mapping& mapping, int socket);

// Kills the supervisor. Repeat it until it returns true: the caller then has that role.
bool replace_supervisor(Registry& registry, const Mapping& mapping);

}  // namespace sd::map
