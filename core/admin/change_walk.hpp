// Finds the blocks in which two entries may differ, without reading data (docs/design/mirror.md).
#pragma once
#include "core/admin/call.hpp"

namespace sd::client {

// Replies with a ChangePage for objects of `vdi` from `first` on, and at most up to `end`. Without `base`, it lists
// the blocks that may hold data.
void reply_with_changes(Call& call, const cluster::Vdi& vdi, const cluster::Vdi* base, std::uint64_t first,
                        std::uint64_t end);

}  // namespace sd::client
