#include "sim/disasters/sequence.hpp"

#include <algorithm>
#include <ranges>
#include <utility>

#include "sim/disasters/pacing.hpp"
#include "sim/disasters/targets.hpp"

namespace sd::sim::disasters {
namespace sequences {
constexpr std::uint64_t within_reserve = 512U << 10;  // free bytes, which guests cannot use
}

void Sequence::run() {
  const Plan& plan = stage_.plan;
  prepare();
  for (std::uint32_t left = plan.twice && !plan.mild && !plan.directories ? 2 : 1; left > 0; --left) {
    if (!has_declared_ || stage_.one_in(16)) target_ = draw_target(stage_, images_.front());
    operator_.pauses_recovery = plan.late_recovery;
    if (plan.late_recovery) await_remedies(stage_, operator_);
    plan.mild ? lose_one_drive() : lose_replicas();
    declare_loss();
    if (left > 1) change();
    use_vdi();
  }
  check();
  repair();
}

void Sequence::prepare() {
  const Plan& plan = stage_.plan;
  const std::size_t voters = std::min((plan.cluster.nodes - 1) | 1U, 5U);
  stage_.until([&] { return status_of(*stage_.main().world.nodes[0]).voters.size() >= voters; }, seconds(3));
  for (std::uint32_t left = plan.snapshots ? stage_.below(2) + (plan.coded ? 2 : 0) : 0; left > 0; --left) change();
  if (plan.coded && !stage_.one_in(4)) stage_.pass(milliseconds(300));   // until the writes are committed
  if (plan.snapshots && !may_take_snapshots()) stage_.pass(seconds(1));  // until every log has the first snapshot
}

void Sequence::declare_loss() {
  const Plan& plan = stage_.plan;
  operator_.gives_up_early = plan.hasty;
  await_membership(stage_);
  // After other failures, a stored index may be incomplete or older than the cluster log.
  const bool has_lost_only_nodes = !plan.majority && !plan.directories && !plan.full_drives && !plan.drives;
  const bool is_first = !std::exchange(has_declared_, true);
  const bool has_indexes = plan.indexes && is_first && has_lost_only_nodes && keeps_indexes(stage_, images_.front());
  await_remedies(stage_, operator_);
  if (std::exchange(operator_.pauses_recovery, false)) await_remedies(stage_, operator_);
  if (has_indexes && stage_.main().state().epochs.size() == 1) check_unwritten_objects(stage_, images_.front());
}

void Sequence::repair() {
  const Plan& plan = stage_.plan;
  if (!outdated_.empty() && !plan.salvages && !stage_.one_in(3)) {
    bring_back_outdated();
    await_remedies(stage_, operator_);
    check();
  }
  while (const std::optional<Drive> repaired = hardware_.repair_one()) {
    if (guest_.is_idle() && stage_.one_in(plan.coded && plan.majority ? 1 : 8)) {
      guest_.begin_changes(images_.front());
      stage_.pass(milliseconds(1) << stage_.below(8));
    }
    const bool is_full = plan.full_drives && plan.drives && !stage_.one_in(8);
    if (is_full) hardware_.leave_space(repaired->first, 0);
    if (!plan.salvages) hardware_.bring_back(*repaired);
    if (is_full) {
      stage_.pass(milliseconds(stage_.below(1500)));
      hardware_.free_space();
    }
    if (stage_.one_in(guest_.is_idle() ? 8 : 2)) continue;  // the next one returns at the same time
    await_remedies(stage_, operator_);
    check();
    if (stage_.one_in(4)) use_vdi();
  }
}

// --- Failures

void Sequence::lose_replicas() {
  const Plan& plan = stage_.plan;
  outdate_replicas();
  guest_.has_met_disaster = true;
  if (plan.directories) {
    bring_back_outdated();
    return hardware_.lose_directories();
  }
  if (plan.majority) return lose_majority();
  const std::vector<Drive> victims = draw_victims();
  if (plan.full_drives && !plan.drives && !stage_.one_in(8)) exclude_outdated();
  // A drive is taken back just before another one fails.
  if (!outdated_.empty() && !hardware_.has_failed(outdated_.front().first) && !plan.rebuilds &&
      (outdated_.size() == 1 || stage_.one_in(8)))
    hardware_.bring_back(outdated_.front());
  for (const Drive& victim : victims) {
    if (plan.full_drives && !stage_.one_in(8)) hardware_.leave_space(victim.first, sequences::within_reserve);
    if (hardware_.lose(victim)) continue;
    bring_back_outdated();  // for the majority
    hardware_.lose(victim);
  }
  if (plan.rebuilds && !outdated_.empty()) hardware_.rebuild(outdated_.front().first);
  if (outdated_.size() > 1 && !stage_.one_in(8)) outdated_.erase(outdated_.begin());  // a drive, which stays out
  if (!stage_.one_in(plan.indexes && !plan.snapshots && !plan.coded ? 2 : 16)) bring_back_outdated();
}

// An erasure code outvotes a strip that has missed a write, but not one that has missed a removal.
std::uint32_t Sequence::draw_interruptions(bool begins_with_drive) {
  const Plan& plan = stage_.plan;
  if (plan.coded && !plan.trims ? !stage_.one_in(4) : stage_.one_in(32)) return 0;
  return begins_with_drive && !plan.rebuilds ? 1 + stage_.below(2) : 1;
}

void Sequence::outdate_replicas() {
  const Plan& plan = stage_.plan;
  outdated_.clear();
  const bool begins_with_drive =
      plan.drives && (plan.late_recovery || plan.rebuilds) != stage_.one_in(plan.full_drives ? 5 : 24);
  for (std::uint32_t left = draw_interruptions(begins_with_drive); left > 0; --left) {
    std::vector<Drive> all = holders_of(stage_, target_);
    std::erase_if(all, [&](const Drive& each) { return std::ranges::count(outdated_, each.first, &Drive::first) > 0; });
    Drive chosen = all.empty() ? draw_other_node(stage_, outdated_) : all.front();
    const bool with_node = !outdated_.empty() || !begins_with_drive;
    if (!with_node) chosen.second = std::max<std::uint8_t>(chosen.second, 1);
    if (plan.full_drives && !with_node) hardware_.leave_space(chosen.first, sequences::within_reserve);
    if ((with_node && plan.cluster.copies == 1) || !hardware_.interrupt(chosen, with_node)) return;
    outdated_.push_back(chosen);
    await_membership(stage_);
    if (may_take_snapshots() && stage_.one_in(3)) snapshotter_.change();
    change();
    if (protection_) protection_->sync(seconds(2));
    if (may_take_snapshots() && stage_.one_in(3)) stage_.one_in(2) ? snapshotter_.change() : snapshotter_.hide_entry();
    if (plan.trims && plan.cluster.trims) stage_.pass(milliseconds(200));  // until empty objects are removed
    if (plan.majority && !stage_.one_in(4)) stage_.call(client::VdiCreate{"n" + std::to_string(++created_), 1U << 20});
    await_rest(stage_);
  }
}

std::vector<Drive> Sequence::draw_victims() {
  const Plan& plan = stage_.plan;
  std::vector<Drive> victims = holders_of(stage_, target_);
  // A drive that is taken back is compared with the others of its node at once, so those fail first.
  const auto others = std::ranges::stable_partition(
      victims, [&](const Drive& each) { return !outdated_.empty() && each.first == outdated_.front().first; });
  if (plan.rebuilds) victims.erase(victims.begin(), others.begin());
  if (plan.coded && target_.is_data() && !stage_.one_in(8)) {
    const bool spares_most = has_declared_ && !stage_.one_in(3);  // the first has the remains
    const std::size_t needed = plan.cluster.copies - std::min<std::size_t>(plan.cluster.copies - 1, outdated_.size());
    victims.resize(std::min(victims.size(), spares_most ? 1 : needed));
  }
  if (victims.empty() || stage_.one_in(plan.indexes && !plan.coded ? 3 : 24))
    victims.push_back(draw_other_node(stage_, victims));
  return victims;
}

// They return without the space to catch up, so writes go on without them.
void Sequence::exclude_outdated() {
  for (const Drive& drive : outdated_) hardware_.leave_space(drive.first, sequences::within_reserve);
  bring_back_outdated();
  await_membership(stage_);
  change();
}

void Sequence::bring_back_outdated() {
  for (const Drive& drive : std::exchange(outdated_, {})) hardware_.bring_back(drive);
}

// A survivor that restarts cannot know whether the others went on without it.
void Sequence::lose_majority() {
  std::vector<NodeMachine*> victims = stage_.main().serving();
  if (stage_.one_in(2)) bring_back_outdated();
  if (stage_.one_in(6)) victims.resize(std::min<std::size_t>(victims.size(), stage_.plan.cluster.nodes / 2 + 1));
  for (; !victims.empty(); victims.pop_back()) {
    std::swap(victims.back(), stage_.any_of(victims));
    hardware_.lose({victims.back()->id(), 0});
  }
  for (const auto& machine : stage_.main().world.nodes)
    if (machine->running() && !stage_.one_in(4)) hardware_.restart(*machine);
}

// Within the redundancy: afterwards nodes are only away, one at a time. A drain keeps the history open.
void Sequence::lose_one_drive() {
  const auto& nodes = stage_.main().world.nodes;
  const std::vector<Drive> holders = holders_of(stage_, target_);
  if (holders.empty()) return;
  if (!stage_.one_in(6))
    stage_.call(client::NodeDrain{nodes[draw_other_node(stage_, holders).first]->standing().id, true});
  await_rest(stage_);
  guest_.has_met_disaster = true;
  hardware_.lose(holders.front());
  for (const Drive& absent : holders | std::views::drop(1)) {
    await_membership(stage_);
    if (!hardware_.interrupt(absent, true)) continue;
    await_membership(stage_);
    if (!stage_.one_in(8)) hardware_.restart(*nodes[holders.front().first]);
    hardware_.bring_back(absent);
  }
}

// --- Using the VDI

// A log that is replaced may not have them.
bool Sequence::may_take_snapshots() const {
  return stage_.plan.snapshots && !stage_.plan.majority && !stage_.plan.directories;
}

void Sequence::change() {
  guest_.pause();
  guest_.begin_changes(images_.front());
  guest_.pause();
}

// Each of these may happen, in any order.
void Sequence::use_vdi() {
  const Plan& plan = stage_.plan;
  std::vector<std::function<void()>> steps;
  const auto add = [&](bool is_possible, std::uint32_t percent, std::function<void()> step) {
    if (is_possible && stage_.below(100) < percent)
      steps.insert(steps.begin() + stage_.below(steps.size() + 1), std::move(step));
  };
  add(true, plan.trims ? 25 : plan.full_drives || plan.mirror ? 85 : 50, [this] { change(); });
  add(plan.snapshots && !plan.trims, 50, [this] { change(); });
  add(plan.trims && plan.snapshots, 40, [this] { guest_.begin_unused_trims(images_.front()); });
  add(may_take_snapshots(), plan.trims ? 65 : 30, [this] {
    snapshotter_.hide_entry();
    if (stage_.one_in(2)) stage_.pass(seconds(2));  // until it is reclaimed
  });
  add(may_take_snapshots(), 15, [this] { snapshotter_.change(); });
  add(plan.restarts, 15, [this] {
    hardware_.restart_one();
    await_membership(stage_);
  });
  add(plan.conversions && !plan.mirror, 60,
      [&] { stage_.call(client::VdiFlatten{images_.front().name, plan.objects}); });
  guest_.pause();
  for (const auto& step : steps) {
    step();
    guest_.pause();
    await_rest(stage_);
  }
}

void Sequence::check() {
  guest_.pause();
  if (protection_ && protection_->sync(seconds(1)) && !stage_.plan.majority && stage_.one_in(2)) protection_->back_up();
  if (images_.size() > 1 && stage_.one_in(2)) read_and_check(stage_, stage_.any_of(images_));
  Readings readings = read_and_check(stage_, images_.front());
  check_nothing_is_undone(stage_, images_.front(), shown_, readings);
  shown_ = std::move(readings);
}

}  // namespace sd::sim::disasters
