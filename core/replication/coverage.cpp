#include "core/replication/coverage.hpp"

#include <algorithm>
#include <set>

namespace sd::replication {

// The replicas of an object are in different zones.
bool covers_every_placement(const cluster::State& state, const cluster::Placement::Period& period,
                            const Replied& replied, std::size_t replicas, bool patience_over) {
  bool all_replied = true;
  std::set<std::uint32_t> doubtful_zones;
  for (const cluster::RingMember& member : period.record.members) {
    const auto reply = replied.find(member.id);
    const bool knows = reply != replied.end() && reply->second < period.record.log_index && !member.given_up;
    all_replied = all_replied && (knows || !member.up);
    const bool kept = patience_over || state.is_up(member.id, member.incarnation);
    if (!member.up || !knows || reply->second != 0 || !kept) doubtful_zones.insert(member.zone);
  }
  return all_replied || doubtful_zones.size() < std::min(replicas, period.ring.zones());
}

ActingSet nodes_to_compare(const cluster::State& state, const cluster::PoolPlacement& placement, bool all_stores) {
  ActingSet nodes;
  for (const auto& [id, member] : state.members) {
    const auto took_writes = [&](const cluster::Placement::Period& period) { return period.took_writes(id); };
    if (member.takes_writes() &&
        ((all_stores && member.vnodes > 0) || std::ranges::any_of(placement.periods(), took_writes)))
      nodes.push_back(id);
  }
  return nodes;
}

}  // namespace sd::replication
