// The gateway's rules for requests between the entries of a snapshot chain (docs/design/snapshots.md).
#pragma once
#include "core/cluster/state.hpp"
#include "core/volume/io.hpp"

namespace sd {

// The request would copy shared data into an entry that cannot take it now.
bool refuses_copy(const cluster::State& state, const cluster::Vdi& vdi, IoRequest::Kind kind);

// A deleted snapshot stays for its children, and frees the blocks that they do not share. It can still be checked.
bool is_of_deleted_snapshot(const cluster::State& state, const IoRequest& request);

// The read began in the VDI's entry, which has since become a snapshot and been deleted. The entry and its ancestors
// may have freed the blocks, so the read must be repeated in the VDI's current entry.
bool has_outlasted_entry(const cluster::State& state, const IoRequest& request);

// Below heirs_level a request does not say that it is a client's. If the level is raised while it is in flight, the
// owner applies the rule for children to it. Such a request must be sent again.
bool is_mistaken_for_child(const cluster::State& state, const IoRequest& request, Status reply);

// The final status of a request that has succeeded. `sent_at`: the log index that its sender had applied.
// not_found: it has read a deleted snapshot without knowing, or for a child that may be deleted itself. The blocks may
// have been freed.
// busy: it promises durability, but the entry or its replicas have changed, or this node knows less than the sender.
Status verify_sharing(const cluster::State& state, const IoRequest& request, bool of_client, std::uint64_t sent_at);

}  // namespace sd
