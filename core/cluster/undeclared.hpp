#pragma once

#include <algorithm>

#include "core/cluster/state.hpp"

namespace sd::cluster {

// Whether data may wait for a node or a drive that an operator can still bring back or declare lost. The drives of a
// node that is down are declared lost with it.
inline bool awaits_declaration(const State& state) {
  return !state.missing().empty() || std::ranges::any_of(state.storage_losses, [&](const auto& each) {
    const auto& [node, loss] = each;
    return loss.drive_since && state.is_up(node) && !are_declared_lost(state, node, loss.missing.drives);
  });
}

}  // namespace sd::cluster
