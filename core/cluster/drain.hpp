// The precondition for draining a node, shared by the command and by the advice of `dog cluster check`.
#pragma once
#include <cstddef>

#include "core/cluster/state.hpp"

namespace sd::cluster {

// How many more failure domains need a running storage node before `member` can be drained, in the pool that lacks the
// most; 0 if it can be drained now.
struct DomainShortage {
  const Pool* pool = nullptr;
  std::size_t domains = 0;
};
DomainShortage shortage_without(const State& state, const Member& member);

}  // namespace sd::cluster
