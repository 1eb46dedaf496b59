#include "core/cluster/declared_loss.hpp"

#include <algorithm>

#include "core/cluster/state.hpp"

namespace sd::cluster {

bool are_declared_lost(const State& state, NodeId node, std::span<const MissingDrive> missing) {
  const auto declared = state.declared_drives.find(node);
  if (declared == state.declared_drives.end() || missing.empty()) return false;
  return std::ranges::all_of(
      missing, [&](const MissingDrive& drive) { return std::ranges::count(declared->second.drives, drive) > 0; });
}

}  // namespace sd::cluster
