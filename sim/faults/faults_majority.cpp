// The loss of a majority for good, and the operator's forced recovery.
#include <algorithm>

#include "sim/faults/faults.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

namespace lost_majority {

NodeStatus status_of(const NodeMachine& machine) { return machine.node()->status(machine.local_time()); }

// As `dog` does it. Empty, or why not.
std::string force_at_newest(const std::vector<NodeMachine*>& survivors) {
  std::vector<NodeId> ids;
  for (const NodeMachine* machine : survivors) {
    if (!machine->running() || !status_of(*machine).open) return "a survivor is not running";
    ids.push_back(machine->standing().id);
  }
  const auto end_of_log = [](const NodeMachine* machine) {
    const NodeStatus status = status_of(*machine);
    return cluster::LogEnd{status.last_term, status.last_index};
  };
  return std::ranges::max(survivors, {}, end_of_log)->found_anew(std::move(ids));
}

// The log may end with an epoch without any survivor.
bool awaits_the_lost(const cluster::State& state) {
  const auto has_survived = [&](const cluster::RingMember& then) { return then.up && state.is_up(then.id); };
  return std::any_of(state.epochs.begin(), state.epochs.end() - 1, [&](const cluster::EpochRecord& epoch) {
    return epoch.log_index >= state.forced_at && std::ranges::none_of(epoch.members, has_survived);
  });
}

}  // namespace lost_majority

void Faults::lose_all_but_survivors() {
  const Config& config = world_.config;
  NodeMachine& first = *world_.nodes[any_node()];
  const NodeStatus status = lost_majority::status_of(first);
  lost_group_ = status.group;
  std::size_t votes = status.voter ? 1 : 0;
  std::uint32_t lost = 0;
  for (auto& machine : world_.nodes) {
    if (machine.get() == &first) continue;
    // While the voters change, a node that is about to get a vote may complete a majority.
    const NodeStatus other = lost_majority::status_of(*machine);
    const bool is_steady = other.voters == status.voters && status.voters.size() == (config.nodes >= 5 ? 5 : 3);
    if (status.stored_level >= disasters_level && is_steady &&
        votes + (other.voter ? 1 : 0) <= status.voters.size() / 2 && choose(3) != 0) {
      votes += other.voter ? 1 : 0;
      continue;
    }
    lost |= 1U << machine->id();
    world_.trace("faults", "node " + std::to_string(machine->id()) + " is lost for good, with the majority");
    machine->die(true);
    machine->wipe();
  }
  keep(FaultClass::lose_majority, lost, 0, config.lease + config.heartbeat * 20 + any_length());
}

// The operator retries until all survivors have a new log, since a power loss can undo the command. Only then new nodes
// start.
void Faults::go_on_alone(Active& fault) {
  using namespace lost_majority;
  std::vector<NodeMachine*> survivors;
  for (const auto& machine : world_.nodes)
    if ((fault.targets >> machine->id() & 1) == 0) survivors.push_back(machine.get());
  const auto has_new_log = [&](const NodeMachine* machine) {
    return machine->running() && status_of(*machine).open && status_of(*machine).group != lost_group_;
  };
  const auto has_rejoined = [&](const NodeMachine* machine) {
    return has_new_log(machine) && status_of(*machine).serving;
  };
  if (std::ranges::none_of(survivors, has_new_log)) {
    if (const std::string why = force_at_newest(survivors); !why.empty())
      world_.trace("faults", "the operator has to wait: " + why);
  } else if (std::ranges::all_of(survivors, has_rejoined)) {
    const cluster::State& state = world_.newest_state();
    if (!awaits_the_lost(state)) {
      for (auto& machine : world_.nodes)
        if ((fault.targets >> machine->id() & 1) != 0) machine->start();
      return;
    }
    survivors.front()->order(cluster::GiveUp{});  // the second run of the command
  }
  keep(FaultClass::lose_majority, fault.targets, 0, milliseconds(200));
}

// The founder may have restarted. It then cannot know that the lost nodes served no more, and records that.
void Faults::acknowledge_doubts() {
  if (lost_group_ == 0) return;
  const cluster::State& state = world_.newest_state();
  for (const auto& [vid, record] : state.losses)
    if (const cluster::LossRanges& ranges = record.ranges; ranges.all() == ranges.older && ranges.lost.empty() &&
                                                           ranges.damaged.empty() && ranges.suspect.empty() &&
                                                           record.acknowledged_at == 0 && record.is_counted()) {
      order(cluster::AcknowledgeLoss{state.find(vid)->disk()});
      return;
    }
}

}  // namespace sd::sim
