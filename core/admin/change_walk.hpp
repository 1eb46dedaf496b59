// Finds the blocks in which two entries may differ, without reading data (docs/design/mirror.md).
#pragma once
#include "core/admin/call.hpp"
#include "core/api/mirror_wire.hpp"

namespace sd::client {

// For objects of `vdi` from `first` on, and at most up to `end`. Without `base`, it finds the blocks that may hold
// data. If that fails, it replies with the error instead of calling `then`.
using OnChanges = std::function<void(Call&, const ChangePage&)>;
void find_changes(Call& call, const cluster::Vdi& vdi, const cluster::Vdi* base, std::uint64_t first, std::uint64_t end,
                  OnChanges then);
void reply_with_page(Call& call, const ChangePage& page);

}  // namespace sd::client
