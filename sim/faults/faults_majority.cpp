// The loss of a majority for good, and the operator's forced recovery.
#include <algorithm>

#include "sim/faults/families.hpp"

namespace sd::sim::faults {

namespace lost_majority {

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

// The operator retries until all survivors have a new log, since a power loss can undo the command. Only then new nodes
// start.
void go_on_alone(Injector& in, NodeSet lost) {
  const std::vector<NodeMachine*> survivors = in.each(in.all_but(lost));
  const auto has_new_log = [&](const NodeMachine* machine) {
    return machine->running() && status_of(*machine).open && status_of(*machine).group != in.lost_group;
  };
  const auto has_rejoined = [&](const NodeMachine* machine) {
    return has_new_log(machine) && status_of(*machine).serving;
  };
  if (std::ranges::none_of(survivors, has_new_log)) {
    if (const std::string why = force_at_newest(survivors); !why.empty()) in.trace("the operator has to wait: " + why);
  } else if (std::ranges::all_of(survivors, has_rejoined)) {
    const cluster::State& state = in.world.newest_state();
    if (!awaits_the_lost(state)) {
      for (NodeMachine* machine : in.each(lost)) machine->start();
      return;
    }
    survivors.front()->order(cluster::GiveUp{});  // the second run of the command
  }
  in.keep(FaultClass::lose_majority, lost, milliseconds(200), [=, &in] { go_on_alone(in, lost); });
}

}  // namespace lost_majority

bool lose_majority(Injector& in, FaultClass kind) {
  const Config& config = in.config;
  if (config.data_strips > 1) return false;  // one node has too few strips
  if (in.any_active(node_losses | network_cuts | bits(FaultClass::drain, FaultClass::replace)) || !in.world.redundant())
    return false;
  NodeMachine& first = *in.world.nodes[in.any_node()];
  const NodeStatus status = status_of(first);
  in.lost_group = status.group;
  std::size_t votes = status.voter ? 1 : 0;
  std::uint32_t lost = 0;
  for (auto& machine : in.world.nodes) {
    if (machine.get() == &first) continue;
    // While the voters change, a node that is about to get a vote may complete a majority.
    const NodeStatus other = status_of(*machine);
    const bool is_steady = other.voters == status.voters && status.voters.size() == (config.nodes >= 5 ? 5 : 3);
    if (status.stored_level >= disasters_level && is_steady &&
        votes + (other.voter ? 1 : 0) <= status.voters.size() / 2 && in.choose(3) != 0) {
      votes += other.voter ? 1 : 0;
      continue;
    }
    lost |= 1U << machine->id();
    in.trace("node " + std::to_string(machine->id()) + " is lost for good, with the majority");
    machine->die(true);
    machine->wipe();
  }
  in.keep(kind, lost, config.lease + config.heartbeat * 20 + in.any_length(),
          [=, &in] { lost_majority::go_on_alone(in, lost); });
  return true;
}

void acknowledge_doubts(Injector& in) {
  if (in.lost_group == 0) return;
  const cluster::State& state = in.world.newest_state();
  for (const auto& [vid, record] : state.losses)
    if (const cluster::LossRanges& ranges = record.ranges; ranges.all() == ranges.older && ranges.lost.empty() &&
                                                           ranges.damaged.empty() && ranges.suspect.empty() &&
                                                           record.acknowledged_at == 0 && record.is_counted()) {
      in.order(cluster::AcknowledgeLoss{state.find(vid)->disk()});
      return;
    }
}

}  // namespace sd::sim::faults
