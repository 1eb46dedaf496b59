#include "sim/disasters/sequence.hpp"

#include <algorithm>

#include "core/node/node_invariants.hpp"

namespace sd::sim::disasters {

void Sequence::run() {
  const Plan& plan = stage_.plan;
  const std::size_t voters = std::min((plan.cluster.nodes - 1) | 1U, 5U);
  stage_.until([&] { return status_of(*stage_.main().world.nodes[0]).voters.size() >= voters; }, seconds(3));
  for (std::uint32_t left = plan.snapshots ? stage_.below(2) + (plan.coded ? 2 : 0) : 0; left > 0; --left) change();
  if (plan.coded && !stage_.one_in(4)) stage_.pass(milliseconds(300));  // until the writes are committed
  if (plan.snapshots && !may_take_snapshots()) stage_.pass(seconds(1));  // until every copy of the log has the first
  choose_target();
  for (std::uint32_t left = plan.twice && !plan.mild && !plan.directories ? 2 : 1; left > 0; --left) {
    operator_.pauses_recovery = plan.late_recovery;
    if (plan.late_recovery) let_operator_work();
    plan.mild ? lose_one_drive() : lose_replicas();
    operator_.gives_up_early = plan.hasty;
    await_membership();
    const bool keeps_index = plan.indexes && !has_lost_ && keeps_indexes();
    has_lost_ = true;
    let_operator_work();
    if (std::exchange(operator_.pauses_recovery, false)) let_operator_work();
    if (keeps_index) check_unwritten();
    if (left > 1) change();
    if (may_take_snapshots() && plan.trims && stage_.one_in(2)) snapshotter_.hide_entry();
    await_rest();
    use_vdi(plan.snapshots ? 3 : 1);
    if (left == 1) check();
    if (left > 1 && stage_.one_in(8)) choose_target();
  }
  repair();
}

// --- Failures

void Sequence::lose_replicas() {
  const Plan& plan = stage_.plan;
  std::vector<Drive> outdated = outdate_replicas();
  guest_.has_met_disaster = true;
  if (plan.majority && !plan.directories) return lose_majority(outdated);
  if (plan.directories) {
    bring_back(outdated);
    return hardware_.lose_directories();
  }
  const std::vector<Drive> victims = choose_victims(outdated);
  if (plan.full_drives && !outdated.empty() && !stage_.one_in(plan.drives ? 1 : 5)) exclude(outdated);
  // A drive may be taken back just before another one fails.
  if (plan.drives && !plan.rebuilds && !outdated.empty() && stage_.one_in(outdated.size() == 1 ? 1 : 4) && outdated.front().second != 0)
    if (!hardware_.has_failed(outdated.front().first)) hardware_.bring_back(outdated.front());
  for (const Drive& victim : victims) {
    if (plan.full_drives && !stage_.one_in(4)) hardware_.leave_space(victim.first, 512U << 10);
    if (hardware_.lose(victim)) continue;
    bring_back(outdated);
    hardware_.lose(victim);
  }
  if (plan.rebuilds && !outdated.empty()) hardware_.rebuild(outdated.front().first);
  // Otherwise they are declared lost too.
  if (!stage_.one_in(plan.indexes ? 3 : 16)) bring_back(outdated);
}

std::vector<Drive> Sequence::outdate_replicas() {
  const Plan& plan = stage_.plan;
  std::vector<Drive> outdated;
  const bool begins_with_drive = plan.drives && (plan.late_recovery || plan.rebuilds ? !stage_.one_in(8) : stage_.one_in(6));
  const std::uint32_t count = (plan.coded && !plan.trims ? !stage_.one_in(4) : stage_.one_in(16)) ? 0 : begins_with_drive && !plan.rebuilds ? 1 + stage_.below(2) : 1;
  for (std::uint32_t i = 0; i < count; ++i) {
    std::vector<Drive> all = holders(target_);
    std::erase_if(all, [&](const Drive& each) { return i > 0 && each.first == outdated.front().first; });
    if (all.empty()) all.emplace_back(any_storing().id(), 0);
    const bool with_node = i > 0 || !begins_with_drive;
    if ((with_node && plan.cluster.copies == 1) || !hardware_.interrupt(all.front(), with_node)) break;
    outdated.push_back(all.front());
    await_membership();
    change();
    if (plan.snapshots && stage_.one_in(2)) use_vdi(2);
    if (plan.trims && plan.cluster.trims) stage_.pass(milliseconds(200));  // until empty objects are removed
    if (plan.majority && stage_.one_in(2)) stage_.call(client::VdiCreate{"n" + std::to_string(++created_), 1U << 20});
    await_rest();
  }
  return outdated;
}

std::vector<Drive> Sequence::choose_victims(const std::vector<Drive>& outdated) {
  const Plan& plan = stage_.plan;
  std::vector<Drive> victims = holders(target_);
  if (plan.rebuilds && !outdated.empty())
    std::erase_if(victims, [&](const Drive& each) { return each.first == outdated.front().first; });
  // A drive that was taken back is compared with the others of its node at once, so those go first.
  std::ranges::stable_partition(victims, [&](const Drive& each) { return !outdated.empty() && each.first == outdated.front().first; });
  const std::size_t needed = plan.cluster.copies - std::min<std::size_t>(plan.cluster.copies - 1, outdated.size());
  if (plan.coded && target_.is_data() && victims.size() > needed && !stage_.one_in(8)) victims.resize(needed);
  if (plan.coded && has_lost_ && victims.size() > 1 && !stage_.one_in(3)) victims.resize(1);  // the keeper of remains
  if (victims.empty() || stage_.one_in(plan.indexes && !plan.coded ? 3 : 12)) {
    MachineId further = any_storing().id();
    for (unsigned tries = 0; tries < 3 && std::ranges::count(victims, further, &Drive::first) > 0; ++tries) further = any_storing().id();
    victims.emplace_back(further, 0);
  }
  return victims;
}

// They return without the space to catch up, so writes go on without them.
void Sequence::exclude(std::vector<Drive>& outdated) {
  for (const Drive& drive : outdated) hardware_.leave_space(drive.first, 512U << 10);
  bring_back(outdated);
  await_membership();
  change();
}

void Sequence::bring_back(std::vector<Drive>& outdated) {
  for (const Drive& drive : std::exchange(outdated, {})) hardware_.bring_back(drive);
}

// A survivor that restarts cannot know whether the others went on without it.
void Sequence::lose_majority(std::vector<Drive>& outdated) {
  const Plan& plan = stage_.plan;
  std::vector<NodeMachine*> victims = stage_.main().serving();
  if (stage_.one_in(plan.trims ? 3 : 2)) bring_back(outdated);
  if (stage_.one_in(4)) victims.resize(std::min<std::size_t>(victims.size(), plan.cluster.nodes / 2 + 1));
  while (!victims.empty()) {
    std::swap(victims.back(), stage_.any_of(victims));
    hardware_.lose({victims.back()->id(), 0});
    victims.pop_back();
  }
  for (const auto& machine : stage_.main().world.nodes)
    if (machine->running() && !stage_.one_in(3)) hardware_.restart(*machine);
}

// Within the redundancy: nodes are only away afterwards, and all return.
void Sequence::lose_one_drive() {
  const Config& config = stage_.plan.cluster;
  if (!stage_.one_in(4)) stage_.call(client::NodeDrain{any_storing().standing().id, true});
  await_rest();
  guest_.has_met_disaster = true;
  const std::vector<Drive> victims = holders(target_);
  if (victims.empty()) return;
  hardware_.lose(victims.front());
  NodeMachine& damaged = *stage_.main().world.nodes[victims.front().first];
  for (MachineId absent = 0; absent < config.nodes - config.gateways; ++absent) {
    await_membership();
    if (absent == damaged.id() || !hardware_.interrupt({absent, 0}, true)) continue;
    await_membership();
    if (!stage_.one_in(4)) hardware_.restart(damaged);
    hardware_.bring_back({absent, 0});
  }
}

void Sequence::repair() {
  const Plan& plan = stage_.plan;
  while (const std::optional<Drive> repaired = hardware_.repair_one()) {
    const bool meets_writes = stage_.one_in(plan.coded && plan.majority ? 1 : 8);
    if (meets_writes && guest_.is_idle()) {
      guest_.begin_changes(images_.front());
      stage_.pass(milliseconds(1) << stage_.below(8));
    }
    const bool is_full = plan.full_drives && plan.drives && !stage_.one_in(4);
    if (is_full) hardware_.leave_space(repaired->first, 0);
    if (!plan.salvages) hardware_.bring_back(*repaired);
    if (is_full) {
      await_rest();
      hardware_.free_space();
    }
    if (stage_.one_in(meets_writes ? 2 : 8)) continue;
    let_operator_work();
    guest_.pause();
    check();
    if (stage_.one_in(4)) use_vdi(2);
  }
}

// --- Aiming

void Sequence::choose_target() {
  const cluster::State& state = stage_.main().state();
  const cluster::Vdi* vdi = state.find(images_.front().name);
  if (!vdi) return;
  const Vid vid = vdi->parent != 0 && stage_.one_in(stage_.plan.indexes ? 8 : 2) ? vdi->parent : vdi->vid;
  target_ = stage_.plan.indexes ? Oid::index_object(vid, 0) : Oid::data(vid, stage_.plan.objects - 1);
}

NodeMachine& Sequence::any_storing() {
  std::vector<NodeMachine*> all;
  for (const auto& machine : stage_.main().world.nodes)
    if (machine->running() && machine->options().vnodes > 0) all.push_back(machine.get());
  return all.empty() ? *stage_.main().world.nodes.front() : *stage_.any_of(all);
}

bool Sequence::keeps_indexes() {
  const cluster::State& state = stage_.main().state();
  const cluster::Vdi* vdi = state.find(images_.front().name);
  return vdi && std::ranges::none_of(entries_read_by(state, *vdi), [&](const cluster::Vdi* entry) {
    return holders(Oid::index_object(entry->vid, 0)).empty();
  });
}

std::vector<Drive> Sequence::holders(Oid oid) {
  std::vector<Drive> all;
  std::vector<Drive> keepers;
  for (const auto& machine : stage_.main().world.nodes) {
    if (!machine->running() || !status_of(*machine).open) continue;
    NodeInvariants::each_store(*machine->node(), [&](std::uint8_t number, const Store& store) {
      if (number >= machine->drives() || machine->disk.has_failed(number) || !store.ready()) return;
      if (store.holds(oid.remains()))
        keepers.emplace_back(machine->id(), number);
      else if (store.holds(oid))
        all.insert(all.begin() + stage_.below(all.size() + 1), {machine->id(), number});
    });
  }
  all.insert(all.begin(), keepers.begin(), keepers.end());
  return all;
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

void Sequence::use_vdi(std::uint32_t most_steps) {
  const Plan& plan = stage_.plan;
  const bool takes_snapshots = may_take_snapshots();
  guest_.pause();
  for (std::uint32_t left = stage_.below(most_steps + 1); left > 0 && !stage_.failed(); --left) {
    const std::uint32_t choice = stage_.below(8);
    if (choice < 2 && takes_snapshots) {
      snapshotter_.hide_entry();
    } else if (choice == 2 && takes_snapshots) {
      snapshotter_.change();
    } else if (choice == 3 && plan.restarts) {
      hardware_.restart_one();
      await_membership();
    } else if ((choice == 4 || choice == 5) && plan.trims) {
      guest_.begin_unused_trims(images_.front());
      guest_.pause();
    } else if (choice >= 6 && plan.conversions && !plan.mirror) {
      stage_.call(client::VdiFlatten{images_.front().name, plan.objects});
    } else {
      change();
    }
    await_rest();
  }
}

void Sequence::check() {
  guest_.pause();
  if (protection_ && protection_->sync(seconds(1)) && !stage_.plan.majority && stage_.one_in(2)) protection_->back_up();
  if (images_.size() > 1 && stage_.one_in(2)) read_and_check(stage_, stage_.any_of(images_));
  const Image& image = images_.front();
  const Readings readings = read_and_check(stage_, image);
  for (std::size_t number = 0; number < shown_.size(); ++number) {
    const Cell& cell = image.cells[number];
    if (shown_[number].stamp != 0 && shown_[number].stamp == cell.history.back() && cell.flushed + 1 == cell.history.size() &&
        readings[number].kind == Reading::Kind::data && is_wrong(cell, readings[number]))
      stage_.fail("a repair has undone a write: " + describe(image, number, readings[number]), Violation::Class::durability);
  }
  shown_ = readings;
}

// An outdated index still shows which objects did not exist then, so those are at worst possibly older.
void Sequence::check_unwritten() {
  const Plan& plan = stage_.plan;
  const Image& image = images_.front();
  const cluster::State& state = stage_.main().state();
  if (plan.majority || plan.directories || plan.full_drives || plan.drives || state.epochs.size() > 1) return;
  const Readings readings = read_and_check(stage_, image);
  const auto is_touched = [](const Cell& cell) { return cell.history.size() > 1 || cell.may_be_hidden; };
  for (std::size_t first = 0; first < readings.size(); first += cells_per_object)
    if (readings[first].kind == Reading::Kind::unreadable &&
        std::ranges::none_of(std::span(image.cells).subspan(first, cells_per_object), is_touched))
      stage_.fail("an object that never existed is lost: " + describe(image, first, readings[first]));
}

// --- Waiting

// Until the log says which nodes run. Without a majority it never does.
void Sequence::await_membership() {
  Datacenter& site = stage_.main();
  const auto is_known = [&] {
    const auto running = std::ranges::count_if(site.world.nodes, &NodeMachine::running);
    const auto up = std::ranges::count_if(site.state().members, [](const auto& each) { return each.second.up; });
    return running == up && running == std::ssize(site.serving());
  };
  stage_.until(is_known, seconds(3));
  await_rest();
}

// Until the log has stood still for longer than an owner waits before it removes an empty object.
void Sequence::await_rest() {
  std::uint64_t applied = UINT64_MAX;
  stage_.until([&] { return std::exchange(applied, stage_.main().state().applied) == stage_.main().state().applied; },
               seconds(2), milliseconds(120));
}

// Until recovery has ended, or for a while after the last remedy.
void Sequence::let_operator_work() {
  const Time end = stage_.now + seconds(10);
  for (Time acted_at = stage_.now; stage_.now < end && !stage_.failed(); await_rest()) {
    if (operator_.act()) acted_at = stage_.now;
    const cluster::State& state = stage_.main().state();
    const auto is_due = [&](const auto& each) {
      return loss_of(state, each.first) && is_audit_due(state, *state.find(each.first), each.second);
    };
    const bool is_done = state.epochs.size() == 1 && std::ranges::none_of(state.losses, is_due) &&
                         !stage_.main().serving().empty();
    if (stage_.now > acted_at + (is_done || operator_.pauses_recovery ? 0 : milliseconds(1500))) return;
  }
}

}  // namespace sd::sim::disasters
