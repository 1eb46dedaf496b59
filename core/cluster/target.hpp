// How a command names its VDI. Between proposing and applying a command, a snapshot, clone, shrink or conversion may
// replace the VDI's entry, and a rollback may replace the VDI itself. The command must still reach it.
//
// A command may also be applied very late. It must then not reach another VDI that has got the same name or number.
#pragma once
#include "core/cluster/state.hpp"

namespace sd::cluster {

// For the proposer. Below follow_level, and for a snapshot, the result names only this entry.
DiskId target_of(const State& state, const Vdi& vdi);

// The entry that `id` means now; null if it is gone.
const Vdi* find_target(const State& state, const DiskId& id);

}  // namespace sd::cluster
