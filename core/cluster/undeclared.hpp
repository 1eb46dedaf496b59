#pragma once

#include <algorithm>

#include "core/cluster/state.hpp"

namespace sd::cluster {

// Whether data may wait for a node or a drive that an operator can still bring back or declare lost.
inline bool awaits_declaration(const State& state) {
  return !state.missing().empty() || std::ranges::any_of(state.storage_losses, [&](const auto& each) {
    return each.second.drive_since && !are_declared_lost(state, each.first, each.second.missing.drives);
  });
}

}  // namespace sd::cluster
