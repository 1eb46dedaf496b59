#include <algorithm>

#include "core/cluster/mirror_cuts.hpp"
#include "core/cluster/target.hpp"
#include "sim/cluster_log/rules.hpp"

namespace sd::sim::cluster_log {
namespace protection_rules {

using namespace cluster;

std::string check_expiry(const Step& step) {
  if (!step.accepted<cluster::Tick>()) return "";
  for (const auto& [id, item] : step.before.trash.items) {
    const std::uint64_t age_s = (step.after.clock.uptime_ms - item.since.uptime_ms) / 1000;
    const bool stays = step.after.trash.items.contains(id);
    if (!stays && age_s < item.keep_s) return "an item leaves the trash before its time";
    if (stays && age_s > item.keep_s + 1) return "an item stays in the trash after its time";
  }
  return "";
}

std::string check_runs(const Schedule& was, const Schedule& is, const Step& step) {
  const Clock& now = step.after.clock;
  const std::uint64_t period_ms = std::uint64_t{1000} * is.times.every_s;
  if (!is.runs.empty() && is.runs.back().id == step.after.applied && now.ms_since(was.times.last) < period_ms &&
      is.times.period_of(now.wall_s) <= is.times.period_of(was.times.last.wall_s))
    return "schedule " + is.name + " runs twice for one period";
  for (const ScheduleRun& run : was.runs) {
    if (run.stage != ScheduleRun::Stage::local || !is_restorable(step.before, run) || is_ready(step.after, run))
      continue;
    const bool went_with_trash = std::ranges::any_of(
        run.snapshots, [&](const DiskId& id) { return is_in_trash(find_target(step.before, id)->name); });
    if (!went_with_trash && now.ms_since(run.at) < is.policy.keep[0] * period_ms)
      return "schedule " + is.name + " deletes a run before its time";
  }
  return "";
}

std::string check_schedules(const Step& step) {
  if (step.accepted<cluster::Tick>())
    for (const auto& [name, schedule] : step.after.schedules)
      if (auto wrong = check_runs(step.before.schedules.at(name), schedule, step); !wrong.empty()) return wrong;
  const auto* finish = step.accepted<FinishBackup>();
  if (!finish || !finish->unreadable || finish->removal) return "";
  const Schedule& schedule = step.after.schedules.at(finish->schedule.text);
  const auto run = std::ranges::find(schedule.runs, finish->run, &ScheduleRun::id);
  const bool blocks = run != schedule.runs.end() && run->stage == ScheduleRun::Stage::pending;
  return blocks && is_active(schedule) && schedule.times.due(step.after.clock)
             ? "a backup that cannot be read keeps the next one from starting"
             : "";
}

// Only the peer's removal of a member justifies that, and the peer has only the VDIs of the cuts that were transferred.
bool trashes_unsent_member(const Step& step, const Mirror& was) {
  return step.accepted<AdvanceTransfer>() && std::ranges::any_of(was.vdis.members, [&](const VdiName& name) {
           const auto has_it = [&](const MirrorCut& cut) {
             return cut.serial <= was.transfer.manifest.base &&
                    snapshot_in_cut(step.before, name.text, cut.serial) != nullptr;
           };
           return step.before.find(name.text) && !step.after.find(name.text) && std::ranges::none_of(was.cuts, has_it);
         });
}

std::string check_mirrors(const Step& step) {
  for (const auto& [name, is] : step.after.mirrors.by_name) {
    const Mirror* was = find_mirror(step.before, name);
    if (!was) continue;
    if (trashes_unsent_member(step, *was)) return "a transfer removes a VDI that the peer never had";
    if (is.promotable && !was->promotable && is.is_damaged()) return "a copy with lost blocks is handed over";
    if (was->transfer.erased && is.transfer.index == was->transfer.index && is.transfer.ticket != was->transfer.ticket)
      return "a transfer is resumed while a trim of the earlier attempt may be in flight";
    const auto* control = step.accepted<ControlMirror>();
    if (control && control->action == ControlMirror::Action::sync && control->force && !is.error.empty() &&
        step.after.level >= disasters_level)
      return "a restarted mirror keeps the error that advised the restart";
  }
  return "";
}

}  // namespace protection_rules

std::string check_protection(const Step& step) {
  using namespace protection_rules;
  for (const auto rule : {check_expiry, check_schedules, check_mirrors})
    if (std::string wrong = rule(step); !wrong.empty()) return wrong;
  return "";
}

}  // namespace sd::sim::cluster_log
