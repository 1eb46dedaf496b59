// A restored or salvaged catalog has gone back in time, and its counters with it. Clients may still hold NFS handles
// and S3 upload IDs that were counted later, and these must not come to name other files and uploads.
#pragma once
#include "core/base/time.hpp"
#include "runtime/services/env/block_device.hpp"

namespace sd::catalog {

// For a catalog without a holder. All its NFS handles become stale, and upload IDs go on from the wall clock.
// `damaged`: the catalog must be salvaged first.
Status retire_ids(BlockDevice& device, Time since_1970);

}  // namespace sd::catalog
