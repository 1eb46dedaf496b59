// The fault `power_storage`: a guest has unflushed writes, and all nodes but its own lose power. The guest keeps its
// connection, so only the nodes can tell it of a loss. Sometimes its node's process ends too, and nothing can replay.
#include "sim/faults/faults.hpp"
#include "sim/guests/guest.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

bool Faults::storage_loses_power() {
  const Config& config = world_.config;
  const std::uint64_t number = choose(world_.guests.size());
  Guest& guest = *world_.guests[number];
  const MachineId survivor = guest.gateway();
  // Mostly the cluster has recovered, and the guest has read what the last loss left. Otherwise a replay is hit.
  const bool is_settled = world_.clean() && guest.script_done();
  if (!guest.has_unflushed() || (!is_settled && choose(16) != 0)) return false;
  // One guest of each VDI moves to a node without copies.
  const bool is_first = number % config.guests_per_vdi == 0;
  if (const MachineId last = world_.gateways() - 1;
      is_first && config.gateways > config.witnesses && survivor != last && is_settled) {
    guest.change_gateway(last);
    return false;
  }
  world_.trace("faults", "power loss of all nodes but " + std::to_string(survivor));
  const bool kills_survivor = choose(4) == 0;
  const Time longest_outage = any_length();
  for (auto& node : world_.nodes) {
    if (node->id() == survivor && !kills_survivor) continue;
    node->die(node->id() != survivor);
    keep(FaultClass::power_storage, 1u << node->id(), 0, milliseconds(1) + choose(longest_outage));
  }
  world_.members_lost_power();
  if (choose(4) != 0) guest.begin_read_back();  // before new writes hide a loss
  return true;
}

}  // namespace sd::sim
