// The writes that are flushed before their reply, although the client did not ask for it.
//
// - A replica is excluded. A new owner cannot know that, so its flush would count on that replica.
// - The write's index entry is not flushed, and could be lost while the write's own replicas keep running.
#pragma once
#include "core/replication/context.hpp"
#include "core/volume/requests.hpp"

namespace sd::volume_detail::write_through {

// The entry of this data object was written. True if a flush is due.
bool note_entry(replication::Context& context, std::uint32_t index);
// All parts of the request have succeeded.
bool is_needed(const replication::Context& context, const Io& io);

}  // namespace sd::volume_detail::write_through
