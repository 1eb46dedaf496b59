// When a node may give up its share of the data. The commands and the advice of `dog cluster check` both ask here.
#pragma once
#include <cstddef>
#include <span>

#include "core/cluster/state.hpp"

namespace sd::cluster {

// How many more failure domains need a running storage node before `member` can be drained, in the pool that lacks the
// most; 0 if it can be drained now. `with_fewer_copies`: see Drain.
struct DomainShortage {
  const Pool* pool = nullptr;
  std::size_t domains = 0;
};
DomainShortage shortage_without(const State& state, const Member& member, bool with_fewer_copies = false);

// No member can take this one's vote, and the other voters are a majority without it. It loses the vote when it stops.
bool is_vote_spare(const State& state, std::span<const NodeId> voters, NodeId id);

// Each pool of the member has another node with a share.
bool has_successors(const State& state, const Member& member);

}  // namespace sd::cluster
