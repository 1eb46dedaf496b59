// A device outlives the terminal, pipes, locks, service or container of its creator, so its helper processes must too.
#pragma once
#include <span>

#include "runtime/map/mapping.hpp"

namespace sd::map {

// For a new child process. Closes all descriptors but `kept`, and updates their numbers. Exits if that fails.
void become_host_process(const char* name, const Mapping& mapping, std::span<int> kept);

}  // namespace sd::map
