// Lists the byte ranges that a VDI or snapshot has lost, by asking the owners of its entries.
#pragma once

#include <cstdint>

#include "core/admin/call.hpp"

namespace sd::client {

// Replies with a LossPage that begins at this object, or with an error.
void reply_with_loss(Call& call, const cluster::Vdi& vdi, std::uint64_t first);

}  // namespace sd::client
