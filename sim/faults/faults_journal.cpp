// The fault `journal_rot`: a block of a journal is damaged while its node has no power. Often all nodes have lost
// power, and another one stays away for longer than peering waits.
#include <algorithm>
#include <bit>

#include "core/replication/context.hpp"
#include "sim/faults/faults.hpp"
#include "sim/faults/stored_journal.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

namespace {

// Whether the node was up in an epoch of the history, in an earlier incarnation, while another one was not.
bool may_have_been_alone(const cluster::State& state, NodeId node) {
  return std::ranges::any_of(state.epochs, [&](const cluster::EpochRecord& epoch) {
    const auto at = std::ranges::find(epoch.members, node, &cluster::RingMember::id);
    return at != epoch.members.end() && at->up && !state.is_up(node, at->incarnation) &&
           std::ranges::count_if(epoch.members, &cluster::RingMember::up) < std::ssize(state.epochs.back().members);
  });
}

}  // namespace

void Faults::damage_journal() {
  const std::uint32_t storing = world_.config.nodes - world_.config.gateways;
  const auto victim = static_cast<std::uint32_t>(choose(storing));
  NodeMachine& machine = *world_.nodes[victim];
  // Its store may not have replaced a damaged superblock yet.
  if (!machine.running() || !machine.node()->status(machine.local_time()).serving) return;
  if (choose(4) == 0) {
    machine.die(true);
    keep(FaultClass::power, 1u << victim, 0, any_length());
  } else {
    const auto late = static_cast<std::uint32_t>((victim + 1 + choose(storing - 1)) % storing);
    world_.trace("faults", "power loss of all nodes; node " + std::to_string(late) + " will be late");
    for (auto& node : world_.nodes) node->die(true);
    world_.all_lost_power();
    keep(FaultClass::power_all, ((1u << world_.config.nodes) - 1) & ~(1u << late), 0, milliseconds(60));
    keep(FaultClass::power_all, 1u << late, 0, replication::absence_patience + choose(seconds(20)));
  }
  const StoredJournal stored(machine.disk, static_cast<std::uint8_t>(choose(machine.drives())));
  const std::vector<std::uint64_t> blocks = stored.confirmed_blocks();
  const std::uint64_t offset = blocks[choose(blocks.size())];
  world_.trace("faults", "the journal of drive " + std::to_string(stored.file.disk) + " of node " +
                             std::to_string(victim) + " is damaged at " + std::to_string(offset));
  switch (choose(3)) {
    case 0: machine.disk.flip_bit_at(stored.file, offset + 16); break;
    case 1: machine.disk.overwrite(stored.file, offset, std::vector<std::byte>(limits::block_size)); break;
    default: machine.disk.spoil_page_at(stored.file, offset);
  }
  struck_ |= bit(FaultClass::journal_rot);
  keep(FaultClass::journal_rot, 1u << victim, 0, seconds(1));
}

// Nobody can tell what was written in an epoch whose only replica is damaged. The operator accepts the other copies
// then, and the guests' models still demand every flushed write. Beyond the redundancy that would accept a real loss.
void Faults::await_journal_recovery(Active& fault) {
  if (world_.config.break_plan) return;
  NodeMachine& machine = *world_.nodes[static_cast<std::uint32_t>(std::countr_zero(fault.targets))];
  if (world_.all_up()) {
    const cluster::State& state = machine.node()->state();
    if (!machine.node()->status(machine.local_time()).lost_writes) return;
    if (state.forced_at < state.epochs.back().log_index && may_have_been_alone(state, machine.standing().id)) {
      world_.trace("faults", "the operator forces the recovery");
      machine.order(cluster::GiveUp{});
    }
  }
  keep(FaultClass::journal_rot, fault.targets, 0, seconds(1));
}

}  // namespace sd::sim
