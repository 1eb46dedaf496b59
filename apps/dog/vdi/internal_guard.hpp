// Keeps `dog vdi` commands from destroying a file system or the S3 gateway's data.
#pragma once
#include <string>

#include "apps/dog/client.hpp"

namespace sd::dog {

// To be called before a VDI is deleted, renamed, shrunk, rolled back or written. Throws for a VDI of an existing file
// system, and for a catalog or S3 data that a node serves. Those that no node serves pass only with `force`. Orphans
// and all other VDIs pass.
void expect_not_internal(Client& client, const std::string& vdi, bool force);

}  // namespace sd::dog
