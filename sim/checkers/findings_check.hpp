// Compares what `dog cluster check` would say with the simulated machines: their zones and their drives.
//
// Not checked: findings about space, keys and nodes that are down, and the counts of copies during recovery.
#pragma once
#include <string>

namespace sd::sim {

class World;

// All nodes must run, and recovery must have finished. Returns the first false or missing finding, or nothing. It does
// not know of drives that were unplugged or dismissed.
std::string check_findings(const World& world);

// Whether the check at every serving node reports an error that makes requests wait.
bool reports_waiting(const World& world);
// If the log does not show the cause, only the VDI's owner can report it.
bool some_node_reports_waiting(const World& world);

}  // namespace sd::sim
