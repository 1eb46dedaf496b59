#include "sim/disasters/hardware.hpp"

#include <algorithm>

namespace sd::sim::disasters {

Time Hardware::draw_return() {
  if (const Plan& plan = stage_.plan; plan.dense)
    return !plan.returns || plan.mild || stage_.one_in(plan.coded && plan.salvages ? 3 : 8) ? never : when_repaired;
  return !stage_.plan.returns || stage_.one_in(3)
             ? never
             : stage_.now + seconds(stage_.one_in(3) ? 2 + stage_.below(6) : 10 + stage_.below(30));
}

void Hardware::assess() {
  if (stage_.main().state().applied > state_.applied) state_ = stage_.main().state();
  std::set<Drive> destroyed;
  std::set<Drive> away;
  for (const auto& each : stage_.main().world.nodes)
    for (std::uint8_t number = 0; number < each->drives(); ++number) {
      const Drive drive{each->id(), number};
      if (drives_.contains(drive) ? !is_to_salvage(drive) : is_dead(each->id()))
        destroyed.insert(drive);
      else if (drives_.contains(drive) || nodes_.contains(each->id()))
        away.insert(drive);
    }
  has_destroyed_a_drive = has_destroyed_a_drive || !destroyed.empty();
  remnants_.assess(state_, destroyed, away);
  guest_.last_failure = stage_.now;
}

bool Hardware::keeps_majority_without(const NodeMachine& machine) const {
  std::vector<NodeMachine*> serving = stage_.main().serving();
  // One that has just started will vote too, and has not caught up yet.
  for (const auto& each : stage_.main().world.nodes)
    if (stage_.plan.dense && stage_.main().is_current(*each) && status_of(*each).open && !status_of(*each).has_lost_log)
      serving.push_back(each.get());
  const auto is_up = [&](NodeId voter) {
    return std::ranges::any_of(
        serving, [&](const NodeMachine* each) { return each != &machine && each->standing().id == voter; });
  };
  const auto has_majority = [&](const NodeMachine* each) {
    const std::vector<NodeId> voters = status_of(*each).voters;
    return 2 * std::ranges::count_if(voters, is_up) > std::ssize(voters);
  };
  // The leader may be changing the voters.
  return has_majority(&machine) && std::ranges::all_of(stage_.main().serving(), has_majority);
}

bool Hardware::may_stop(const NodeMachine& machine) const {
  if (!stage_.plan.majority) return keeps_majority_without(machine);
  const auto will_run = std::ranges::count_if(stage_.main().world.nodes, [&](const auto& each) {
    // A replacement that has not joined yet cannot continue the cluster.
    const bool is_blank = replaced_.contains(each->id()) && each->running() && status_of(*each).last_index == 0;
    // Nor can a node that has missed a forced recovery.
    const bool is_outdated =
        each->running() ? !stage_.main().is_current(*each)
                        : last_applied_.contains(each->id()) && last_applied_.at(each->id()) < stage_.main().founded_at;
    return !is_outdated && each->options().vnodes > 0 &&
           ((!nodes_.contains(each->id()) && !is_blank) || can_start(each->id()));
  });
  return will_run > 1;
}

void Hardware::fail_drive(NodeMachine& victim) {
  const std::vector<std::uint8_t> used = victim.disks_in_use();
  const std::uint8_t number = used[1 + stage_.below(used.size() - 1)];
  fail_drive(victim, number, draw_return(), false);
}

void Hardware::fail_drive(NodeMachine& victim, std::uint8_t number, Time back, bool while_down) {
  stage_.trace("faults", "drive " + std::to_string(number) + " of " + victim.name() + " fails");
  // A new drive that fails before it has a label holds nothing, so nobody brings it back.
  const NodeStatus status = status_of(victim);
  const bool is_blank = status.open && std::ranges::any_of(status.disks, [&](const DiskStatus& drive) {
                          return drive.number == number && drive.state == DiskStatus::State::starting;
                        });
  drives_[{victim.id(), number}] = is_blank ? never : back;
  if (stage_.main().state().applied > state_.applied) state_ = stage_.main().state();
  if (while_down) victim.die(false);
  victim.disconnect_drive(number);
  assess();
  unreported_[victim.id()] = {status.id, state_.applied};
  if (while_down) victim.start();
}

void Hardware::fail_node(NodeMachine& victim, Time back) {
  if (stage_.main().state().applied > state_.applied) state_ = stage_.main().state();
  const auto can_salvage = [&](const auto& each) {
    return each.get() != &victim && each->options().vnodes > 0 && !is_dead(each->id());
  };
  if (back == never && stage_.plan.dense && std::ranges::none_of(stage_.main().world.nodes, can_salvage))
    back = when_repaired;
  nodes_[victim.id()] = back;
  stage_.trace("faults", victim.name() + (back == never ? " is dead" : " fails"));
  const bool is_salvageable = stage_.plan.dense && !stage_.one_in(stage_.plan.coded ? 3 : 8);
  for (const std::uint8_t number : victim.disks_in_use())
    if (back == never && stage_.plan.returns && (is_salvageable || stage_.one_in(2)))
      drives_[{victim.id(), number}] = is_salvageable ? when_repaired : draw_return();
  const cluster::State& state = victim.node()->state();
  last_applied_[victim.id()] = state.applied;
  for (const auto& [vid, vdi] : state.vdis)
    if (vdi.parent == 0 && vdi.is_disk())
      last_created_[victim.id()] = std::max(last_created_[victim.id()], vdi.created_index);
  victim.die(stage_.one_in(2));
  assess();
}

void Hardware::before_snapshot(Image& image, std::uint64_t entry) {
  const auto& reports = stage_.main().state().drive_lost_at;
  std::erase_if(unreported_, [&](const auto& each) {
    const auto [node, failed_at] = each.second;
    return reports.contains(node) && reports.at(node) > failed_at;
  });
  const auto is_unreported = [&](const auto& each) {
    return unreported_.contains(each.first.first) && !nodes_.contains(each.first.first);
  };
  if (std::ranges::none_of(drives_, is_unreported)) return;
  image.being_frozen = entry;
  assess();
}

// Not `for_long`: the node misses some writes, and returns by itself.
void Hardware::fail_one(bool for_long) {
  NodeMachine& victim = *stage_.any_of(stage_.main().world.nodes);
  if (!victim.running()) return;
  const std::vector<std::uint8_t> used = victim.disks_in_use();
  if (for_long && used.size() > 1 && (stage_.one_in(2) || !may_stop(victim))) {
    fail_drive(victim);
  } else if (may_stop(victim)) {
    fail_node(victim, for_long ? draw_return() : stage_.now);
  }
}

void Hardware::lose_directories() {
  stage_.trace("faults", "data directories are lost");
  assess();
  const bool by_power = stage_.one_in(2);
  const MachineId spared = stage_.one_in(4) ? stage_.below(stage_.plan.cluster.nodes) : stage_.plan.cluster.nodes;
  for (const auto& each : stage_.main().world.nodes) each->die(by_power);
  for (const auto& each : stage_.main().world.nodes) {
    if (each->id() != spared) each->lose_directory();
    if (each->id() != spared) drives_[{each->id(), 0}] = never;
    nodes_[each->id()] = stage_.now;
  }
  assess();
  for (const auto& each : stage_.main().world.nodes) {
    drives_.erase({each->id(), 0});
    if (each->id() != spared && each->drives() > 2 && stage_.one_in(4)) rebuild_without_a_drive(*each);
    start(each->id());
  }
}

void Hardware::await_open(NodeMachine& node) {
  stage_.until([&] { return !node.running() || status_of(node).open; }, seconds(10),
               stage_.plan.dense ? microseconds(300) : milliseconds(50));
}

void Hardware::rebuild_without_a_drive(NodeMachine& victim) {
  const auto number = static_cast<std::uint8_t>(victim.drives() - 1);
  stage_.trace("faults", victim.name() + " is rebuilt without drive " + std::to_string(number));
  drives_[{victim.id(), number}] = draw_return();
  victim.disconnect_drive(number);
  assess();
  victim.start(true);
  await_open(victim);
  victim.die(false);
}

void Hardware::strike(const std::function<void()>& meanwhile) {
  guest_.has_met_disaster = true;
  const auto write_a_while = [&] {
    stage_.pass(stage_.one_in(3) ? milliseconds(stage_.below(200)) : seconds(2) + milliseconds(stage_.below(2000)));
    meanwhile();
  };
  if (stage_.plan.full_drives) {
    NodeMachine& full = *stage_.any_of(stage_.main().world.nodes);
    leave_space(full.id(), (1100U + stage_.below(800)) * std::uint64_t{1024});
    // Its other drives cannot take the objects, so writes go on without this node.
    if (!stage_.plan.directories && full.running() && full.disks_in_use().size() > 1 && stage_.one_in(2)) {
      fail_drive(full);
      stage_.pass(seconds(4));
    }
  }
  if (stage_.plan.directories) return lose_directories();
  const std::uint32_t absences = stage_.one_in(2) ? stage_.plan.cluster.copies - 1 : 0;
  for (std::uint32_t i = 0; i < absences; ++i) fail_one(false);
  if (absences > 0) write_a_while();
  for (std::uint32_t left = stage_.plan.cluster.copies - absences + stage_.below(2); left > 0; --left) {
    fail_one(true);
    if (left > 1 && stage_.one_in(2)) write_a_while();
  }
  for (const auto& [node, back] : std::map(nodes_))
    if (back <= stage_.now) start(node);
}

void Hardware::restart_one() {
  NodeMachine& victim = *stage_.any_of(stage_.main().world.nodes);
  if (stage_.main().is_current(victim)) crash(victim, stage_.one_in(3));
}

void Hardware::crash(NodeMachine& victim, bool by_power) {
  if (by_power) assess();
  victim.die(by_power);
  guest_.last_restart = stage_.now;
  if (by_power) assess();
  stage_.pass(milliseconds(stage_.below(stage_.plan.dense ? 2 : 1500)));
  victim.start();
}

void Hardware::free_space() {
  for (const auto& each : stage_.main().world.nodes) {
    each->disk.config.capacity = stage_.plan.cluster.disk.capacity;
    if (each->running()) each->tell_space();
  }
}

void Hardware::repair_all() {
  for (auto& [node, back] : nodes_) back = back == never ? never : 0;
  for (auto& [drive, back] : drives_) back = back == never ? never : 0;
}

bool Hardware::can_start(MachineId node) const { return nodes_.contains(node) && nodes_.at(node) <= stage_.now; }

bool Hardware::can_use(Drive drive) const {
  return drives_.contains(drive) && drives_.at(drive) <= stage_.now && !salvaged_.contains(drive);
}

std::vector<Drive> Hardware::usable_drives_of_dead() const {
  std::vector<Drive> usable;
  for (const auto& [drive, back] : drives_)
    if (is_dead(drive.first) && can_use(drive)) usable.push_back(drive);
  return usable;
}

void Hardware::start(MachineId node) {
  nodes_.erase(node);
  machine(node).start();
}

// A node that has gone on without the drive salvages it instead.
void Hardware::take_back(MachineId node) {
  NodeMachine& its = machine(node);
  its.die(false);
  for (std::uint8_t number = 1; number < its.drives(); ++number)
    if (can_use({node, number})) its.take_drive_back(number);
  its.start();
  await_open(its);
  for (const std::uint8_t number : its.disks_in_use()) drives_.erase({node, number});
  has_lost_a_witness = has_lost_a_witness || (its.running() && status_of(its).lost_writes);
}

void Hardware::on_salvaged(Drive drive) {
  stage_.trace("operator", "is done with " + NodeMachine::drive_path(drive.first, drive.second));
  salvaged_.insert(drive);
  has_lost_a_witness = true;
}

void Hardware::discard(Drive drive) {
  on_salvaged(drive);
  assess();
}

void Hardware::keep(Drive drive) {
  on_salvaged(drive);
  remnants_.on_lost_entry();
}

void Hardware::on_exit(MachineId node) {
  nodes_[node] = never;
  for (std::uint8_t number = 0; number < machine(node).drives(); ++number) drives_.try_emplace({node, number}, 0);
}

void Hardware::replace(MachineId node) {
  NodeMachine& its = machine(node);
  if (has_drives_to_salvage(node)) {  // the simulator cannot take them out
    std::erase_if(drives_, [&](const auto& each) { return each.first.first == node; });
    assess();
  }
  its.die(true);
  its.wipe();
  replaced_.insert(node);
  with_newer_log_.erase(node);
  last_created_.erase(node);
  for (std::uint8_t number = 0; number < its.drives(); ++number) {
    its.disk.reconnect(number);
    drives_.erase({node, number});
    salvaged_.erase({node, number});
  }
  start(node);
  await_open(its);  // a drive that fills up before it has a journal is of no use
}

void Hardware::on_log_replaced(std::uint64_t kept_index) {
  for (const auto& [node, created] : std::exchange(last_created_, {}))
    if (created > kept_index && nodes_.contains(node)) with_newer_log_.insert(node);
}

bool Hardware::is_to_salvage(Drive drive) const {
  return drives_.contains(drive) && drives_.at(drive) != never && !salvaged_.contains(drive);
}

bool Hardware::has_drives_to_salvage(MachineId node) const {
  return std::ranges::any_of(drives_,
                             [&](const auto& each) { return each.first.first == node && is_to_salvage(each.first); });
}

}  // namespace sd::sim::disasters
