// The precondition for draining a node, shared by the command and by the advice of `dog cluster check`.
#pragma once
#include <cstddef>

#include "core/cluster/state.hpp"

namespace sd::cluster {

// How many more zones need a running storage node before `member` can be drained; 0 if it can be drained now.
std::size_t zones_needed_to_drain(const State& state, const Member& member);

}  // namespace sd::cluster
