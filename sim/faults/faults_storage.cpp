// The fault `power_storage`: a guest has unflushed writes, and all nodes but its own lose power. The guest keeps its
// connection, so only the nodes can tell it of a loss. Sometimes its node's process ends too, and nothing can replay.
#include "sim/faults/families.hpp"
#include "sim/guests/guest.hpp"

namespace sd::sim::faults {

bool storage_loses_power(Injector& in, FaultClass kind) {
  const Config& config = in.config;
  const std::uint64_t number = in.choose(in.world.guests.size());
  Guest& guest = *in.world.guests[number];
  const MachineId survivor = guest.gateway();
  // Mostly the cluster has recovered, and the guest has read what the last loss left. Otherwise a replay is hit.
  const bool is_settled = in.world.clean() && guest.script_done();
  if (!guest.has_unflushed() || (!is_settled && in.choose(16) != 0)) return false;
  // One guest of each VDI moves to a node without copies.
  const bool is_first = number % config.guests_per_vdi == 0;
  if (const MachineId last = in.world.gateways() - 1;
      is_first && config.gateways > config.witnesses && survivor != last && is_settled) {
    guest.change_gateway(last);
    return false;
  }
  in.trace("power loss of all nodes but " + std::to_string(survivor));
  const bool kills_survivor = in.choose(4) == 0;
  const Time longest_outage = in.any_length();
  for (auto& node : in.world.nodes) {
    if (node->id() == survivor && !kills_survivor) continue;
    node->die(node->id() != survivor);
    in.restart_after(kind, 1u << node->id(), milliseconds(1) + in.choose(longest_outage));
  }
  in.lose_unflushed();
  if (in.choose(4) != 0) guest.begin_read_back();  // before new writes hide a loss
  return true;
}

}  // namespace sd::sim::faults
