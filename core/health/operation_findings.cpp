#include "core/health/operation_findings.hpp"

#include <algorithm>

#include "core/base/shell_command.hpp"
#include "core/cluster/copy_limit.hpp"
#include "core/cluster/domains.hpp"
#include "core/cluster/min_copies.hpp"
#include "core/cluster/time_text.hpp"
#include "core/health/pool_findings.hpp"

namespace sd::client {

static void add_node_work(const cluster::State& state, const NodeStatus& status, std::vector<Finding>& findings) {
  for (const auto& [id, reservation] : state.reservations)
    if (const cluster::Member* member = state.member(id); member && is_in_maintenance(state, id))
      findings.push_back({Severity::note, "NODE_IN_MAINTENANCE",
                          "node " + node_text(*member) + " is in maintenance for " +
                              cluster::age_text(state.clock.seconds_until(reservation.until_ms)) +
                              "; to end that, run `" + shell_command("dog node maintenance", {id_text(id)}, {"--end"}) +
                              "`",
                          to_string(member->address)});
  const cluster::Member* self = state.member(status.id);
  if (!self) return;
  if (!status.unreachable_joiners.empty())
    findings.push_back({Severity::note, "JOINER_UNREACHABLE", status.unreachable_joiners, to_string(self->address)});
  if (!status.lacks_drives) return;
  Finding finding{Severity::warning, "NO_DRIVE", {}, to_string(self->address)};
  finding.text = "node " + node_text(*self) + " has no data drive left, and stores nothing in its data directory; " +
                 "mount its drive and restart it with `--take-back-disks`, or run " +
                 finding.advise(remedy::add_drive, status.id) + " on its machine";
  findings.push_back(std::move(finding));
}

void add_operation_findings(const cluster::State& state, const NodeStatus& status, const VdiTally& tally,
                            std::vector<Finding>& findings) {
  add_node_work(state, status, findings);
  for (const auto& [id, pool] : state.pools) {
    const std::string in_pool = in_pool_text(state, pool);
    if (pool.copy_limit != 0)
      findings.push_back({Severity::note,
                          "FEW_NODES",
                          "VDIs" + in_pool + " have at most " + to_string(Redundancy::copies(pool.copy_limit)) +
                              (pool.copy_limit == 1 ? ", so losing one drive loses data" : "") +
                              ". They get more by themselves when you " + how_to_add_domain(pool),
                          {},
                          pool_subject(state, id)});
    if (const NameList& vdis = tally.of(id).below_default; vdis.count() > 0)
      findings.push_back({Severity::note,
                          "BELOW_DEFAULT",
                          vdis.counted("VDI survives", "VDIs survive") + " fewer failures than new ones" + in_pool +
                              ", which get " + to_string(default_redundancy(state, pool)) + ": " + vdis.text() +
                              "; convert each with `dog vdi alter-copy`" +
                              (id == cluster::default_pool ? ", or all with `dog cluster alter-copy --existing`" : ""),
                          {},
                          pool_subject(state, id)});
  }
}

std::string why_not_format(const NodeStatus& status) {
  if (!status.other_cluster.empty())
    return "node " + status.other_cluster +
           " of an existing cluster connects to this node, which has started a new one. To join the existing cluster, "
           "stop this node, empty its data directory, and start it with `--seed " +
           status.other_cluster + "`. Add `--rebuild-directory` if it still has its data drives";
  const auto foreign = std::ranges::find_if(status.disks, &DiskStatus::is_foreign);
  if (foreign == status.disks.end()) return {};
  return "drive " + foreign->path +
         " holds the data of an existing cluster, and this node has started a new one. To get that data back, stop "
         "this node, empty its data directory, and start it with `--rebuild-directory` (docs/disasters.md)";
}

ServiceSummary summarize_service(const cluster::State& state, const NodeStatus& status, const VdiTally& tally) {
  ServiceSummary summary;
  for (const auto& [id, pool] : tally.pools) {
    summary.waiting += pool.waiting_vdis.count();
    summary.writes_wait += pool.below_floor.count();
    summary.degraded += pool.degraded_now;
  }
  if (status.leader_id == 0 || !state.formatted) return summary;
  const auto votes = std::ranges::count_if(status.voters, [&](NodeId id) { return state.is_up(id); });
  int spare = std::min(tally.least_spare, static_cast<int>(votes - (std::ssize(status.voters) / 2 + 1)));
  for (const cluster::Vdi* kind : state.kinds()) {
    const Redundancy expected = expected_redundancy(state, kind->pool, requested_redundancy(*kind));
    spare = std::min(spare, expected.size() - min_replicas(state, *kind));
  }
  summary.tolerated_failures = static_cast<std::uint8_t>(std::max(spare, 0));
  return summary;
}

}  // namespace sd::client
