// After a salvage: which data VDI each bucket uses, if that was lost with the table `disks` or `settings`.
#pragma once
#include <string>
#include <vector>

#include "runtime/services/objects/object_store.hpp"

namespace sd::http {

// Restores the rows and attaches the VDIs. Returns the buckets with bodies on a VDI that it cannot identify.
std::vector<std::string> restore_data_disks(Fiber& fiber, ObjectStore& store);

}  // namespace sd::http
