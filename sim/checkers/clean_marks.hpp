// Checks the promise of a clean mark when the first node applies it: the objects of the range are durable and equal on
// all acting replicas. Later, a read or a background sync would hide what recovery has missed.
//
// It opens stores on what each drive would hold after a power loss. Not compared: copies that were written in the
// current period, objects that the index does not name, and nodes whose drives have lost data through a fault.
#pragma once
#include <string>

#include "core/cluster/state.hpp"

namespace sd::sim {

class World;

// Whether the entries between the two states have made anything clean.
bool has_clean_mark(const cluster::State& before, const cluster::State& after);
// Empty if all is well.
std::string check_clean_marks(World& world, const cluster::State& before, const cluster::State& after);

}  // namespace sd::sim
