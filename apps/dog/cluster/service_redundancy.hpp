// The catalogs of S3 and NFS, and the default S3 data, follow the redundancy of their pool.
#pragma once
#include <string>

#include "apps/dog/commands.hpp"

namespace sd::dog {

// Starts to convert those that survive fewer failures than new VDIs of the pool. It only warns if it cannot: the
// cluster check then names them.
void raise_service_redundancy(const Options& options, Client& client, const std::string& pool);
// Likewise for all VDIs of the pool. Throws at the end if one cannot be converted.
void raise_redundancy(const Options& options, Client& client, const std::string& pool);

}  // namespace sd::dog
