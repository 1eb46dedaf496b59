#include "core/services/monitor/grace_watch.hpp"

#include <algorithm>
#include <utility>

namespace sd::monitor {

void GraceWatch::add(const Look& look) {
  const bool watched = std::exchange(watching_, look.trouble.empty());
  const auto before = std::exchange(timers_, {});
  if (look.cluster.leader == 0) return;
  for (const Look::Node& node : look.nodes) {
    if (node.entry.up || !node.entry.placed) continue;
    Timer timer{look.cluster.term, node.entry.incarnation, look.time_ms, {.at_most = !watched}};
    if (const auto at = before.find(node.entry.id);
        at != before.end() && at->second.term == timer.term && at->second.incarnation == timer.incarnation)
      timer = at->second;
    const std::int64_t grace_ms = look.cluster.grace_ms;
    const std::int64_t passed_ms = std::clamp<std::int64_t>(look.time_ms - timer.since_ms, 0, grace_ms);
    timer.left.seconds = static_cast<std::uint64_t>(grace_ms - passed_ms) / 1000;
    timers_[node.entry.id] = timer;
  }
}

std::optional<GraceWatch::Left> GraceWatch::left(std::uint64_t node) const {
  const auto at = timers_.find(node);
  return at == timers_.end() ? std::nullopt : std::optional(at->second.left);
}

}  // namespace sd::monitor
