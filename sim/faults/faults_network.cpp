// Faults of the links between nodes, between shards, and to guests.
#include "sim/faults/families.hpp"
#include "sim/faults/faults.hpp"
#include "sim/guests/guest.hpp"

namespace sd::sim::faults {

namespace {

bool partition(Injector& in, FaultClass kind) {
  if (in.config.nodes < 2) return false;
  const auto group =
      static_cast<NodeSet>(in.aimed_at && in.choose(2) == 0 ? 1u << in.any_node() : 1 + in.choose(in.all_but(0) - 1));
  in.separate(kind, group, in.all_but(group), in.any_length());
  return true;
}

void block_one_way(Injector& in, FaultClass kind, NodeSet from, NodeSet to, Time length) {
  in.trace("nothing gets from " + list_of(from) + " to " + list_of(to));
  in.block(from, to, true);
  in.keep(kind, 0, length, [=, &in] { in.block(from, to, false); });
}

bool one_way(Injector& in, FaultClass kind) {
  if (in.config.nodes < 2) return false;
  NodeSet from = 1u << in.any_node(), to = in.all_but(from);
  if (in.choose(2) == 0) std::swap(from, to);
  block_one_way(in, kind, from, to, in.any_length());
  return true;
}

bool bridge(Injector& in, FaultClass kind) {
  if (in.config.nodes < 2) return false;
  const MachineId one = in.any_node(), other = in.other_than(one, in.config.nodes);
  in.separate(kind, 1u << one, 1u << other, in.any_length());
  return true;
}

// From a few round trips to more than a lease, with equal odds for each order of magnitude.
Time any_delay(Injector& in) { return milliseconds(1) + in.choose(2 * in.config.lease >> in.choose(8)); }

Guest& any_guest(Injector& in) { return *in.world.guests[in.choose(in.world.guests.size())]; }

// A guest's requests, or their replies, are held between its node and the owner. It or its node then tries again.
bool strand_requests(Injector& in, FaultClass kind) {
  Guest& guest = any_guest(in);
  const auto owner = in.owner();
  if (!owner || *owner == guest.gateway() || !guest.connected()) return false;
  NodeSet from = 1u << guest.gateway(), to = 1u << *owner;
  if (in.choose(3) == 0) std::swap(from, to);
  const Time length = milliseconds(100) + in.choose(in.config.lease);
  block_one_way(in, kind, from, to, length);
  guest.stir();
  in.later(in.choose(length / 2), [&in, &guest] {
    if ((in.config.faults & bit(FaultClass::reconnect)) != 0) guest.change_gateway();
    if ((in.config.faults & bit(FaultClass::reset)) != 0) in.world.network.reset_one(guest.gateway());
  });
  return true;
}

bool clog(Injector& in, FaultClass kind) {
  if (in.config.nodes < 2 || in.any_active(network_cuts)) return false;
  if (!in.world.guests.empty() && in.choose(2) == 0 && strand_requests(in, kind)) return true;
  for (std::uint64_t links = 1 + in.choose(3); links > 0; --links) {
    MachineId from = in.any_node(), to = in.other_than(from, in.config.nodes);
    if (in.choose(2) == 0) std::swap(from, to);
    block_one_way(in, kind, 1u << from, 1u << to, any_delay(in));
  }
  return true;
}

bool stall_shards(Injector& in, FaultClass kind) {
  NodeMachine& machine = in.node(in.any_node());
  const auto count = static_cast<ShardIndex>(machine.options().shards + machine.options().store_loops);
  if (!machine.running() || count < 2) return false;
  // Shard 0 has the links for leases, so to the other nodes its stall looks like a cut.
  const bool first_hangs = in.choose(8) == 0 && !in.any_active(network_cuts);
  const Time length = first_hangs ? in.past_lease() : any_delay(in);
  if (first_hangs) in.separate(FaultClass::partition, 1u << machine.id(), in.all_but(1u << machine.id()), length);
  in.trace("messages between shards of " + machine.name() + " are late");
  // Healing cannot bring these messages forward.
  const Time until = std::min(in.world.now + length, std::max(in.world.now, in.world.faults->end()) + seconds(5));
  for (ShardIndex from = 0; from < count; ++from)
    for (ShardIndex to = 0; to < count; ++to)
      if (from != to && (first_hangs ? from == 0 : in.choose(2) == 0)) machine.hold_messages(from, to, until);
  in.keep(kind, 0, length);
  return true;
}

bool flip_bits(Injector& in, FaultClass kind) {
  std::uint32_t& rate = in.world.network.config.flip_per_million;
  rate = static_cast<std::uint32_t>(100 + in.choose(20'000));
  in.trace("bits flip between nodes");
  in.keep(kind, 0, in.any_length(), [&rate] { rate = 0; });
  return true;
}

// `set` is Network::set_slow or set_narrow.
void set_links(Injector& in, auto set, MachineId node, NodeSet others, std::uint32_t value) {
  for (const NodeMachine* other : in.each(others)) {
    (in.world.network.*set)(node, other->id(), value);
    (in.world.network.*set)(other->id(), node, value);
  }
}

void slow_down(Injector& in, FaultClass kind, MachineId node, NodeSet others, std::uint32_t factor, Time length) {
  in.trace("the links of node " + std::to_string(node) + " to " + list_of(others) + " are slow by " +
           std::to_string(factor));
  set_links(in, &Network::set_slow, node, others, factor);
  in.keep(kind, 0, length, [=, &in] { set_links(in, &Network::set_slow, node, others, 1); });
}

bool slow_network(Injector& in, FaultClass kind) {
  const MachineId node = in.any_node();
  const std::uint32_t factor = in.choose(2) == 0 ? 10 : 200;
  slow_down(in, kind, node, in.all_but(0), factor, in.any_length());
  return true;
}

bool narrow(Injector& in, FaultClass kind) {
  const MachineId node = in.any_node();
  const std::uint32_t kb_per_second = 100u << in.choose(6);
  in.trace("network of node " + std::to_string(node) + " carries " + std::to_string(kb_per_second) + " KB/s");
  set_links(in, &Network::set_narrow, node, in.all_but(0), kb_per_second);
  in.keep(kind, 0, in.any_length(), [=, &in] { set_links(in, &Network::set_narrow, node, in.all_but(0), 0); });
  return true;
}

bool slow_node(Injector& in, FaultClass kind) {
  constexpr std::uint32_t factor = 300;
  const Time length = 4 * in.config.lease + in.any_length();
  NodeMachine& machine = in.node(in.any_node());
  if (const std::uint64_t how = in.choose(3); how == 0) {
    in.trace("the drives of " + machine.name() + " are slow");
    machine.disk.config.slow_factor = factor;
    in.keep(kind, 0, length, [&machine] { machine.disk.config.slow_factor = 1; });
  } else if (how == 1) {
    slow_down(in, kind, machine.id(), in.all_but(0), factor, length);
  } else {
    // One link is slow, and its far end reports the owner first. The owner must give up its VDIs with writes in flight.
    const auto owner = in.owner();
    if (!owner || *owner == machine.id() || !machine.running()) return false;
    slow_down(in, kind, *owner, 1u << machine.id(), factor, length);
    if (const cluster::State& state = machine.node()->state(); state.may_sideline())
      machine.order(cluster::Sideline{in.node(*owner).standing().id, state.epoch(), machine.standing().id});
  }
  return true;
}

bool cut_guest(Injector& in, FaultClass kind) {
  const Guest& guest = any_guest(in);
  const MachineId node = in.any_node();
  const auto set = [&in, &guest, node](bool requests, bool replies) {
    in.world.network.set_blocked(guest.id(), node, requests);
    in.world.network.set_blocked(node, guest.id(), replies);
  };
  const auto directions = in.choose(3);
  set(directions != 1, directions != 2);
  in.trace(guest.name() + " and node " + std::to_string(node) + " are cut off");
  in.keep(kind, 0, in.any_length(), [set] { set(false, false); });
  return true;
}

bool slow_reader(Injector& in, FaultClass kind) {
  Guest& guest = any_guest(in);
  in.trace(guest.name() + " takes nothing");
  guest.take_nothing(true);
  in.keep(kind, 0, in.any_length(), [&guest] { guest.take_nothing(false); });
  return true;
}

bool reconnect(Injector& in, FaultClass) {
  any_guest(in).change_gateway();
  return true;
}

bool reset_connection(Injector& in, FaultClass) { return in.world.network.reset_one(in.any_node()); }

}  // namespace

Family of_network() {
  static constexpr Recipe recipes[] = {{FaultClass::partition, partition, Recipe::one_at_a_time},
                                       {FaultClass::one_way, one_way, Recipe::one_at_a_time},
                                       {FaultClass::bridge, bridge, Recipe::one_at_a_time},
                                       {FaultClass::clog, clog},
                                       {FaultClass::shard_stall, stall_shards},
                                       {FaultClass::flip, flip_bits, Recipe::one_at_a_time},
                                       {FaultClass::slow_net, slow_network, Recipe::one_at_a_time},
                                       {FaultClass::narrow, narrow, Recipe::one_at_a_time},
                                       {FaultClass::slow_node, slow_node, Recipe::one_at_a_time},
                                       {FaultClass::guest_cut, cut_guest},
                                       {FaultClass::slow_reader, slow_reader, Recipe::one_at_a_time},
                                       {FaultClass::reconnect, reconnect},
                                       {FaultClass::reset, reset_connection}};
  return recipes;
}

}  // namespace sd::sim::faults
