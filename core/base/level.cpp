#include "core/base/level.hpp"

namespace sd {

std::string misfit(const Levels& can, Level level, std::string_view program) {
  if (can.hold(level)) return {};
  const std::string cluster =
      "the cluster is at format level " + std::to_string(level) + ", and " + std::string(program);
  if (can.newest < level)
    return cluster + " supports level " + std::to_string(can.newest) +
           " at most: install the release that the other nodes run (`dog upgrade status`)";
  return cluster + " needs at least level " + std::to_string(can.oldest) +
         ": first install the previous release on all nodes, and run `dog upgrade finalize`";
}

}  // namespace sd
