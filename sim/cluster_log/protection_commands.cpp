#include "core/cluster/target.hpp"
#include "sim/cluster_log/proposer.hpp"

namespace sd::sim::cluster_log {

using namespace cluster;

// The leader appends it, so it is never late.
void Proposer::tick() {
  const std::uint32_t elapsed_s = below(6);
  wall_s_ += elapsed_s;
  if (context_.plan.jumping_clocks && one_in(4)) wall_s_ = wall_s_ + below(200) - 100;
  log_.apply_now(cluster::Tick{wall_s_, 1000 * elapsed_s});
}

void Proposer::change_group(const Vdi& vdi) {
  const std::string name = one_of({"g", "g", "h"});
  const auto group = state_.groups.find(name);
  if (group == state_.groups.end()) return propose(EditGroup{EditGroup::Action::create, {name, {{vdi.name}}}});
  if (one_in(3))
    return propose(EditGroup{static_cast<EditGroup::Action>(one_in(2) ? 1 : 1 + below(3)), {name, {{vdi.name}}}});
  const std::string tag = some_tag();
  std::vector<DiskId> vdis, snapshots;
  Group clones;
  for (const Vdi* member : members_of(state_, group->second)) {
    vdis.push_back(target_of(state_, *member));
    const Vdi* snapshot = state_.find(member->name + "@" + tag);
    if (!snapshot) continue;
    snapshots.push_back(snapshot->disk());
    clones.members.push_back({some_name()});
  }
  if (snapshots.empty()) return propose(SnapshotGroup{vdis, tag});
  if (one_in(2)) return propose(RollbackGroup{snapshots, one_in(2), context_.plan.trash ? below(20) : 0});
  propose(CloneGroup{snapshots, clones, some_pool().value_or("")});
}

void Proposer::change_schedule(const Vdi& vdi) {
  const VdiName name{one_of({"local", "backup"})};
  const auto found = state_.schedules.find(name.text);
  if (found == state_.schedules.end()) {
    SchedulePolicy policy{.keep = {1 + below(3)}, .destination = name.text == "backup" ? "file:///archive" : ""};
    if (state_.groups.contains("g") && one_in(2)) policy.group = "g";
    if (policy.group.empty()) policy.vdi = vdi.name;
    return propose(SetSchedule{name, policy, 3 + below(12)});
  }
  const Schedule& schedule = found->second;
  for (const ScheduleRun& run : schedule.runs) {
    const bool removes = run.stage == ScheduleRun::Stage::expired, fails = one_in(2);
    if (removes || (run.stage == ScheduleRun::Stage::pending && is_ready(state_, run)))
      propose(FinishBackup{name, run.id, removes, fails ? "failed" : "", {}, fails && one_in(2)});
  }
  if (one_in(10)) return propose(DeleteSchedule{name});
  if (one_in(5)) return propose(RunSchedule{name});
  SchedulePolicy policy = schedule.policy;
  policy.paused = !policy.paused && one_in(4);
  propose(SetSchedule{name, policy, schedule.times.every_s, 0, true});
}

void Proposer::change_trash(const Vdi& vdi) {
  if (!state_.trash.items.empty() && one_in(2)) {
    const std::uint64_t id = any_of(state_.trash.items).first;
    return one_in(4) ? propose(PurgeFromTrash{id}) : propose(RestoreFromTrash{id, {some_name()}});
  }
  if (one_in(3) || vdi.name.starts_with('.')) return create_vdi();
  const Vdi* other = state_.find(some_name());
  if (other && one_in(3))
    return propose(ReplaceVdi{{target_of(state_, vdi), true, below(30)}, target_of(state_, *other)});
  propose(TrashVdi{target_of(state_, vdi), one_in(2), 1 + below(30), one_in(3)});
}

}  // namespace sd::sim::cluster_log
