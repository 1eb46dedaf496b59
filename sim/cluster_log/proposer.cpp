#include "sim/cluster_log/proposer.hpp"

namespace sd::sim::cluster_log {

void Proposer::found(std::uint64_t uuid) {
  zones_ = 2 + below(5);
  for (std::uint32_t nodes = 3 + below(4); nodes > 0; --nodes) log_.apply_now(new_node());
  log_.apply_now(cluster::Format{uuid});
  if (one_in(3)) log_.apply_now(cluster::SetGrace{0});
  log_.apply_now(cluster::Tick{wall_s_, 0});
  for (int i = 0; i < 6 && context_.plan.pools; ++i) change_pools(any_of(state_.members).second);
}

std::optional<std::string> Proposer::some_pool() {
  return context_.plan.pools && one_in(2) ? std::optional(any_of(state_.pools).second.name) : std::nullopt;
}

const cluster::Vdi* Proposer::snapshot_of(const Vdi& vdi) { return state_.find(vdi.name + "@" + some_tag()); }

void Proposer::step() {
  const Plan& plan = context_.plan;
  if (state_.members.empty()) return propose(new_node());  // all were drained and forgotten
  const Member& member = any_of(state_.members).second;
  if (state_.live_disks().empty()) return create_vdi();
  const Vdi& vdi = *state_.find(any_of(state_.live_disks()).second);
  const auto choose = [&](bool is_planned, std::uint32_t percent) { return is_planned && below(100) < percent; };
  if (choose(true, 30)) use(vdi);
  if (choose(true, 25)) do_owners_work();
  if (choose(true, 6)) recover();
  if (choose(plan.members, 15) || choose(true, 1)) change_members(member);
  if (choose(state_.level < newest_level, 5)) upgrade(member);
  if (choose(plan.sidelining, 15)) sideline(member);
  if (choose(plan.pools, 10)) change_pools(member);
  if (choose(plan.disasters, 5)) meet_disaster(member);
  // A forced recovery keeps `vdi` and `member` valid, and other commands wait for Log::step.
  if (choose(plan.disasters, 8)) note_loss(vdi);
  if (choose(plan.snapshots, 20) || choose(true, 3)) change_layers(vdi);
  if (choose(plan.conversions, 25)) convert(vdi);
  if (choose(!state_.lookup.converting.empty(), 10)) convert(*state_.find(any_of(state_.lookup.converting)));
  if (choose(plan.locks, 40)) change_lock(*state_.find(state_.live_disks().begin()->second), member);
  if (choose(plan.notes, 25)) change_notes(vdi, member);
  if (choose(plan.groups, 12)) change_group(vdi);
  if (choose(plan.schedules, 10)) change_schedule(vdi);
  if (choose(plan.trash, 8)) change_trash(vdi);
  if (choose(plan.schedules || plan.trash || plan.mirror, 15)) tick();
}

}  // namespace sd::sim::cluster_log
