#include "core/health/exposure.hpp"

#include <algorithm>

#include "core/cluster/scheduled_vdis.hpp"
#include "core/health/loss_findings.hpp"

namespace sd::client {

bool ExposureFinder::is_exposed(const cluster::Vdi& entry, Oid oid) const {
  const Redundancy redundancy = entry.redundancy(oid);
  const auto history = placement_.of(entry.pool).history(state_, oid);
  for (std::size_t i = 0; i < history.size(); ++i) {
    if (i + 1 < history.size() && history[i + 1].record.log_index <= entry.created_index) continue;
    const ActingSet acting = history[i].acting(oid, redundancy.size());
    std::size_t left = 0;
    bool loses = false;
    for (const NodeId node : acting) {
      const bool is_lost = lost_.contains(node) && (node != self_ || !holds_(oid));
      loses = loses || is_lost;
      left += is_lost || (history[i].given_up(node) && !state_.is_up(node)) ? 0 : 1;
    }
    if (loses && acting.size() >= redundancy.data && left < redundancy.data) return true;
  }
  return false;
}

Exposure describe_exposure(const cluster::State& state, const cluster::Vdi& entry, std::uint64_t bytes) {
  constexpr std::size_t most = 8;
  const cluster::Vdi& reader = named_reader(state, entry);
  Exposure exposure{entry.vid, reader.full_name(), bytes};
  for (const auto& [name, mirror] : state.mirrors.by_name)
    if (mirror.current != 0 && exposure.mirrors.size() < most && may_read_from(state, mirror, entry.vid))
      exposure.mirrors.push_back(name);
  for (const auto& [name, schedule] : state.schedules) {
    const auto saved =
        std::ranges::count(schedule.runs, cluster::ScheduleRun::Stage::saved, &cluster::ScheduleRun::stage);
    if (saved > 0 && exposure.backups.size() < most &&
        std::ranges::count(cluster::scheduled_vdis(state, schedule.policy), reader.name, &cluster::Vdi::name) > 0)
      exposure.backups.push_back(name);
  }
  return exposure;
}

}  // namespace sd::client
