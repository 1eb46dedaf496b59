// Processes end or pause, machines lose power, and clocks jump.
#include <algorithm>

#include "sim/checkers/pool_checker.hpp"
#include "sim/faults/families.hpp"
#include "sim/guests/guest.hpp"
#include "sim/operators/pool_operator.hpp"

namespace sd::sim::faults {

namespace {

Time any_outage(Injector& in) { return milliseconds(60) + in.any_length(); }

// Unless the fault is aimed, a process mostly dies in the middle of a later step.
void take_down(Injector& in, FaultClass kind, NodeSet nodes) {
  in.trace(std::string(fault_names[static_cast<std::size_t>(kind)]) + " of node " + list_of(nodes));
  for (NodeMachine* machine : in.each(nodes)) {
    const std::uint64_t effects = in.world.decisions.choose(Site::crash_point, in.aimed_at ? 3 : 40);
    if (kind == FaultClass::stop)
      machine->stop();
    else if (effects == 0)
      machine->die(kind == FaultClass::power);
    else
      machine->arm_crash(static_cast<std::uint32_t>(effects), kind == FaultClass::power);
  }
  in.restart_after(kind, nodes, any_outage(in));
}

// The node must exit, and what it had not made durable is gone as with its power.
void fail_writes(Injector& in) {
  const MachineId node = in.any_node();
  in.node(node).disk.config.write_error_per_million = 1000u << in.world.decisions.choose(Site::disk_fault, 10);
  in.trace("writes fail at node " + std::to_string(node));
  in.restart_after(FaultClass::power, 1u << node, any_outage(in));
}

bool lose_within_redundancy(Injector& in, FaultClass kind) {
  if (!in.may_lose()) {
    const MachineId node = in.any_node();
    if (!in.node(node).running() || !in.can_spare_a_copy()) return false;
    take_down(in, kind, 1u << node);
  } else if (kind == FaultClass::power && in.config.copies > 1 && in.may_fail_a_drive() &&
             in.world.decisions.chance(Site::disk_fault, 1, 4)) {
    fail_writes(in);
  } else {
    lose_nodes(in, kind);
  }
  return true;
}

// Beyond the redundancy, unflushed writes may be lost, but only for a guest that is told so.
bool crash(Injector& in, FaultClass) {
  NodeMachine& machine = in.node(in.any_node());
  if (!machine.running()) return false;
  const bool spare = in.can_spare_a_copy(), power = in.choose(2) == 0;
  in.trace("crash of " + machine.name());
  machine.die(power);
  if (!spare && in.world.circumstances.lost_volatile) in.lose_unflushed();
  in.restart_after(FaultClass::power, 1u << machine.id(), in.any_length());
  return true;
}

// After a drive has lied about a sync, a power loss counts as the loss of that drive.
bool lose_power_widely(Injector& in, FaultClass kind) {
  constexpr FaultSet plain = bits(FaultClass::kill, FaultClass::power, FaultClass::stop, FaultClass::zone_loss);
  if (in.any_active(kind == FaultClass::power_all ? node_losses & ~plain : node_losses)) return false;
  if ((in.begun & bit(FaultClass::lying_sync)) != 0 && !in.may_lose()) return false;
  if (kind == FaultClass::power_storage) return storage_loses_power(in, kind);
  all_lose_power(in, in.any_length());
  for (const auto& guest : in.world.guests)
    if (in.aimed_at && guest->script_done() && in.choose(4) != 0)
      guest->begin_read_back();  // before writes hide a loss
  return true;
}

// A zone or a rack is lost only if every pool survives that.
bool lose_domain(Injector& in, FaultClass kind) {
  const auto domain_of = [&](MachineId node) {
    return kind == FaultClass::zone_loss ? std::to_string(node % in.config.zones)
                                         : in.world.pools->model().machines[node].located("rack");
  };
  const std::string domain = domain_of(in.any_node());
  NodeSet nodes = 0;
  for (MachineId node = 0; node < in.config.nodes; ++node)
    if (domain_of(node) == domain) nodes |= 1u << node;
  if (domain.empty() || !in.may_lose() || (in.world.pools && !in.world.pools->model().survives(nodes))) return false;
  in.trace("failure domain " + domain + " loses power: nodes " + list_of(nodes));
  for (NodeMachine* machine : in.each(nodes)) machine->die(true);
  in.restart_after(FaultClass::zone_loss, nodes, any_outage(in));
  return true;
}

bool relabel(Injector& in, FaultClass) {
  if (!in.may_lose()) return false;
  const MachineId node = in.any_node();
  in.world.pool_operator->relabel(node);
  take_down(in, FaultClass::stop, 1u << node);
  return true;
}

// After a power loss, nodes return at other addresses, and each is told only where one node is. Or they keep their
// addresses, and are told nothing.
bool renumber(Injector& in, FaultClass) {
  const bool all_have_joined = in.world.all_up();  // a new node without a seed would found a cluster
  if (!in.may_lose() || !lose_power_widely(in, FaultClass::power_all)) return false;
  const bool moves = !all_have_joined || in.choose(3) != 0;
  NodeMachine& seed = all_have_joined && in.choose(3) != 0 ? *in.world.nodes.back() : in.node(0);
  for (const auto& machine : in.world.nodes) {
    const auto shift = max_nodes * static_cast<MachineId>(in.choose(3));
    machine->renumber(moves ? NodeMachine::address_of(machine->id() + shift) : machine->options().address, {});
  }
  for (const auto& machine : in.world.nodes)
    if (moves && machine.get() != &seed) machine->renumber(machine->options().address, {seed.options().address});
  return true;
}

bool pause_process(Injector& in, FaultClass kind) {
  NodeMachine& machine = in.node(in.any_node());
  if (!machine.running()) return false;
  const Time length = std::min(in.any_length(), in.until + seconds(20) - in.world.now);  // nothing ends it early
  machine.pause(in.world.now + length);
  in.keep(kind, 0, length);
  return true;
}

// It stays active for two leases, so that jumps do not add up.
bool jump_clock(Injector& in, FaultClass kind) {
  NodeMachine& machine = in.node(in.any_node());
  machine.jump_clock(1 + in.choose(in.config.lease_margin / 2));
  in.keep(kind, 0, 2 * (in.config.lease + in.config.lease_margin));
  return true;
}

}  // namespace

void lose_nodes(Injector& in, FaultClass kind) {
  auto wanted = static_cast<std::uint32_t>(1 + in.choose(in.config.copies - 1));
  if (in.choose(2) == 0 || (in.config.faults & bits(FaultClass::rot, FaultClass::lost_write)) != 0) wanted = 1;
  // A cluster without VDIs of its own gets those of a mirror, with the redundancy of the other cluster.
  if (wanted > 1 && in.config.vdis == 0) wanted = std::clamp(in.world.spare_copies(), 1u, wanted);
  NodeSet nodes = 0;
  for (; wanted > 0; --wanted) nodes |= 1u << in.any_node();
  take_down(in, kind, nodes);
}

void all_lose_power(Injector& in, Time longest_outage) {
  in.trace("power loss of all nodes");
  for (const auto& machine : in.world.nodes) machine->die(true);
  in.world.all_lost_power();
  for (const auto& machine : in.world.nodes)
    in.restart_after(FaultClass::power_all, 1u << machine->id(), milliseconds(1) + in.choose(longest_outage));
}

Family of_processes() {
  static constexpr Recipe recipes[] = {{FaultClass::kill, lose_within_redundancy},
                                       {FaultClass::power, lose_within_redundancy},
                                       {FaultClass::stop, lose_within_redundancy},
                                       {FaultClass::crash, crash},
                                       {FaultClass::safe_stop, stop_safely, Recipe::may_fizzle},
                                       {FaultClass::renumber, renumber},
                                       {FaultClass::power_all, lose_power_widely},
                                       {FaultClass::power_storage, lose_power_widely},
                                       {FaultClass::zone_loss, lose_domain},
                                       {FaultClass::rack_loss, lose_domain},
                                       {FaultClass::relabel, relabel},
                                       {FaultClass::pause, pause_process, Recipe::one_at_a_time},
                                       {FaultClass::clock_jump, jump_clock, Recipe::one_at_a_time}};
  return recipes;
}

}  // namespace sd::sim::faults
