// Maps a file of another process.
//
// That process can truncate the file, or its file system can run out of pages. The next access would kill the node with
// SIGBUS. Instead the mapping is replaced by zeros, and a flag is set.
#pragma once
#include <atomic>

#include "core/vhost/system.hpp"

namespace sd::runtime {

// Only the calling thread may use the mapping. `lost` must outlive it.
vhost::Result<std::unique_ptr<vhost::Mapping>> map_shared(int fd, vhost::FileRange range, std::atomic<bool>& lost);

}  // namespace sd::runtime
