#include "sim/checkers/findings_check.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "core/compat/finding_subject.hpp"
#include "core/health/cluster_check.hpp"
#include "core/health/drive_findings.hpp"
#include "sim/checkers/pool_checker.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

namespace {

std::string check_drive_findings(const World& world, const NodeMachine& machine, const client::CheckReport& report) {
  const std::size_t installed =
      machine.options().vnodes > 0 ? std::max<std::size_t>(world.config.disks, machine.drives()) : 0;
  const std::vector<std::uint8_t> used = machine.disks_in_use();
  const std::size_t unused = installed - used.size();
  // A plug that fails loses no drive. It leaves a warning only if the node had already recorded the drive.
  const auto failed_plugs = std::ranges::count_if(
      machine.unconfirmed_plugs(), [&](std::uint8_t number) { return std::ranges::count(used, number) == 0; });
  const auto warnings = std::ranges::count_if(report.findings, [](const client::Finding& finding) {
    return client::is_failed_drive(finding) && finding.severity == client::Severity::warning;
  });
  if (std::cmp_less_equal(warnings, unused) && std::cmp_greater_equal(warnings + failed_plugs, unused)) return {};
  return machine.name() + " has lost " + std::to_string(unused) + " drives and warns of " + std::to_string(warnings);
}

std::string check_redundancy_findings(const World& world, const cluster::State& state,
                                      const client::CheckReport& report) {
  std::set<std::uint32_t> zones;
  for (const auto& machine : world.nodes)
    if (const cluster::Member* member = state.member(machine->standing().id);
        member && !member->draining && machine->options().vnodes > 0)
      zones.insert(machine->options().zone);
  const PoolModel* model = world.pools ? &world.pools->model() : nullptr;
  bool lacks_nodes = false, lacks_zones = false;
  for (const auto& [vid, vdi] : state.vdis) {
    // A hidden entry that holds no data, or that is about to be removed, degrades nothing.
    const bool counts = !vdi.deleting && (!vdi.hidden || (vdi.owner != 0 && !state.children(vid).empty()));
    if (!counts) continue;
    const std::string pool = model ? model->entries.at(vid).pool : "";
    lacks_zones = lacks_zones || vdi.copies > (model ? model->domains(pool) : zones.size());
    for (const cluster::RingMember& member : state.epochs.back().members)
      if (!member.up && (!model || !model->domain(pool, model->machine_of(state.members.at(member.id))).empty()))
        lacks_nodes = true;
  }
  const bool all_up = std::ranges::all_of(state.members, [](const auto& entry) { return entry.second.up; });
  bool reported = false;
  for (const client::Finding& finding : report.findings) {
    if (finding.code != "FEW_COPIES" && finding.code != "DEGRADED") continue;
    reported = true;
    if (!lacks_zones && !lacks_nodes) return "all copies exist, and the check says: " + finding.text;
    if (all_up && finding.text.contains(" down ")) return "all nodes are up, and the check says: " + finding.text;
  }
  return reported || (!lacks_zones && !lacks_nodes) ? "" : "copies are missing, and the check does not say so";
}

bool is_serving(const NodeMachine& machine) {
  return machine.running() && machine.node()->status(machine.local_time()).serving;
}

bool has_wait_finding(const NodeMachine& machine) {
  const NodeStatus status = machine.node()->status(machine.local_time());
  return std::ranges::any_of(
      client::check_cluster(machine.node()->state(), status).findings,
      [](const client::Finding& each) { return each.code == "DATA_UNAVAILABLE" || each.code == "BELOW_MIN_COPIES"; });
}

}  // namespace

std::string check_findings(const World& world) {
  for (const auto& machine : world.nodes) {
    const cluster::State& state = machine->node()->state();
    const client::CheckReport report = client::check_cluster(state, machine->node()->status(machine->local_time()));
    for (const client::Finding& finding : report.findings)
      if (subject_in_text(finding) != finding.subject)
        return "released programs see another subject in " + finding.code;
    if (std::string wrong = check_drive_findings(world, *machine, report); !wrong.empty()) return wrong;
    if (std::string wrong = check_redundancy_findings(world, state, report); !wrong.empty()) return wrong;
  }
  return {};
}

bool reports_waiting(const World& world) {
  return std::ranges::all_of(world.nodes,
                             [](const auto& machine) { return !is_serving(*machine) || has_wait_finding(*machine); });
}

bool some_node_reports_waiting(const World& world) {
  return std::ranges::any_of(world.nodes,
                             [](const auto& machine) { return is_serving(*machine) && has_wait_finding(*machine); });
}

}  // namespace sd::sim
