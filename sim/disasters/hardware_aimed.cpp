// The failures and repairs that a sequence aims at given drives.
#include <algorithm>

#include "sim/disasters/hardware.hpp"

namespace sd::sim::disasters {

bool Hardware::interrupt(Drive drive, bool with_node) {
  NodeMachine& victim = machine(drive.first);
  if (!victim.running()) return false;
  if (!with_node && std::ranges::count(victim.disks_in_use(), drive.second) > 0)
    fail_drive(victim, drive.second, when_repaired, false);
  else if (keeps_majority_without(victim) && may_stop(victim))
    fail_node(victim, stage_.plan.returns && stage_.plan.indexes && !stage_.plan.mild && stage_.one_in(8)
                          ? never
                          : when_repaired);
  else
    return false;
  return true;
}

bool Hardware::lose(Drive drive) {
  const Plan& plan = stage_.plan;
  NodeMachine& victim = machine(drive.first);
  if (!victim.running() || drives_.contains(drive)) return true;
  const bool may_take_node = !plan.mild && may_stop(victim);
  if (drive.second != 0 && (!may_take_node || !stage_.one_in(10))) {
    const bool while_down = plan.restarts && stage_.one_in(2);
    fail_drive(victim, drive.second, draw_return(), while_down);
    if (plan.restarts && !while_down && !plan.mild && !stage_.one_in(4)) crash(victim, true);
    await_open(victim);
    return true;
  }
  if (may_take_node) fail_node(victim, plan.salvages ? never : draw_return());
  return may_take_node;
}

void Hardware::bring_back(Drive drive) {
  const MachineId node = drive.first;
  if (nodes_.contains(node)) {
    if (is_dead(node)) return;
    start(node);
    await_open(machine(node));
  } else if (is_to_salvage(drive) && machine(node).running()) {
    drives_[drive] = 0;
    stage_.trace("operator", "takes back the drives of " + machine(node).name());
    take_back(node);
  }
}

std::optional<Drive> Hardware::repair_one() {
  std::vector<Drive> broken;
  for (const auto& [node, back] : nodes_)
    if (back == when_repaired) broken.emplace_back(node, 0);
  for (const auto& [drive, back] : drives_)
    if (back == when_repaired) broken.push_back(drive);
  if (broken.empty()) return {};
  const Drive chosen = stage_.any_of(broken);
  stage_.trace("faults", NodeMachine::drive_path(chosen.first, chosen.second) + " works again");
  if (is_dead(chosen.first)) {
    for (const Drive& drive : broken)
      if (drive.first == chosen.first) drives_[drive] = 0;
  } else {
    (chosen.second == 0 ? nodes_[chosen.first] : drives_[chosen]) = 0;
  }
  return chosen;
}

void Hardware::rebuild(MachineId node) {
  NodeMachine& victim = machine(node);
  if (!victim.running() || (victim.disks_in_use().size() < 2 && !has_drives_to_salvage(node)) ||
      !keeps_majority_without(victim))
    return;
  // A rebuild refuses to start with a failed drive. `rebuild_without_a_drive` follows its advice to leave that out.
  for (std::uint8_t number = 1; number < victim.drives(); ++number)
    if (drives_.contains({node, number}) && !is_to_salvage({node, number})) return;
  stage_.trace("faults", victim.name() + " is rebuilt");
  assess();
  victim.die(false);
  victim.lose_directory();
  drives_[{node, 0}] = never;
  assess();
  drives_.erase({node, 0});
  for (std::uint8_t number = 1; number < victim.drives(); ++number)
    if (is_to_salvage({node, number})) victim.disk.reconnect(number);
  victim.start();
  await_open(victim);
  for (const std::uint8_t number : victim.disks_in_use()) drives_.erase({node, number});
  has_lost_a_witness = true;
}

void Hardware::restart(NodeMachine& victim, bool without_last_drive) {
  victim.die(false);
  guest_.last_restart = stage_.now;
  victim.start(without_last_drive);
  await_open(victim);
}

void Hardware::leave_space(MachineId node, std::uint64_t bytes) {
  NodeMachine& its = machine(node);
  stage_.trace("faults", its.name() + " has " + std::to_string(bytes) + " bytes left");
  its.disk.config.capacity = its.disk.used() + bytes;
  if (its.running()) its.tell_space();
}

}  // namespace sd::sim::disasters
