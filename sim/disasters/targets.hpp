// Finds the nodes and drives at which a dense run aims.
#pragma once

#include <vector>

#include "sim/disasters/remnants.hpp"

namespace sd::sim::disasters {

// An object or the index of the VDI or of its parent, as the plan says.
Oid draw_target(Stage& stage, const Image& image);
// The drives of running nodes that store the object, in random order. Those with its remains come first.
std::vector<Drive> holders_of(Stage& stage, Oid oid);
// The data directory of a running node that stores data, and is not one of `drives` if possible.
Drive draw_other_node(Stage& stage, const std::vector<Drive>& drives);
// Whether running nodes store each index that the VDI reads, however outdated.
bool keeps_indexes(Stage& stage, const Image& image);

}  // namespace sd::sim::disasters
