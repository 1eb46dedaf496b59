// Several faults in the one order that tests a promise.
#include <algorithm>

#include "sim/faults/families.hpp"
#include "sim/guests/guest.hpp"

namespace sd::sim::faults {

namespace {

bool is_undisturbed(const Injector& in) { return in.config.nodes >= 3 && !in.any_active(node_losses | network_cuts); }

// What one node loses with its power, another still has. It must be awaited when the first is back before it.
bool lone_witness(Injector& in, FaultClass kind) {
  if (!is_undisturbed(in) || !in.world.redundant()) return false;
  const MachineId loser = in.any_node();
  const NodeSet witness = 1u << in.other_than(loser, in.config.nodes);
  in.node(loser).die(true);
  in.restart_after(FaultClass::power, 1u << loser, milliseconds(60) + in.choose(seconds(1)));
  in.separate(kind, witness, in.all_but(witness), in.past_lease());
  return true;
}

// The owner goes on alone, with guests that do not know. With late_writes its messages reach the next owner first.
bool isolate_owner(Injector& in, FaultClass kind) {
  const auto owner = in.owner();
  if (!is_undisturbed(in) || !owner) return false;
  const NodeSet alone = 1u << *owner;
  Time length = in.config.lease + in.config.lease_margin;
  if (kind == FaultClass::late_writes) {
    length += milliseconds(300) + in.choose(milliseconds(1500));
    in.later(length, [&in, alone] {
      if (const auto next = in.owner()) in.block(alone, 1u << *next, false);
    });
    length += milliseconds(50) + in.choose(milliseconds(600));
  } else {
    length += milliseconds(500) + in.any_length();
  }
  in.separate(kind, alone, in.all_but(alone), length);
  for (const auto& guest : in.world.guests)
    if (in.choose(2) == 0) guest->change_gateway(*owner);
  return true;
}

// The others elect another leader. This one has a follower that hears it, and must not trust it for ever.
bool cut_off_with_leader(Injector& in, FaultClass kind) {
  const auto leads = [](const auto& machine) { return machine->running() && machine->standing().leader; };
  const auto leader = std::ranges::find_if(in.world.nodes, leads);
  if (in.any_active(network_cuts) || leader == in.world.nodes.end()) return false;
  const NodeSet pair = 1u << (*leader)->id() | 1u << in.other_than((*leader)->id(), in.config.nodes);
  const Time least = in.choose(2) * in.config.lease;
  in.separate(kind, pair, in.all_but(pair), least + in.any_length());
  return true;
}

void rot_shared_blocks(Injector& in, MachineId at, MachineId twin, const std::function<bool(Oid)>& eligible) {
  for (std::uint64_t blocks = 1 + in.choose(4); blocks > 0; --blocks)
    if (in.node(at).disk.flip_bit_held_by(in.node(twin).disk, eligible))
      in.trace("a block rots at node " + std::to_string(at));
}

void rot_before_return(Injector& in, MachineId returning, std::uint64_t left_at) {
  // Of two that stayed, one may lose what both have.
  if (in.storing() >= 3)
    rot_shared_blocks(in, (returning + 1) % in.storing(), (returning + 2) % in.storing(), [](Oid) { return true; });
  for (MachineId node = 0; node < in.storing(); ++node) {
    if (node == returning || !in.node(node).running()) continue;
    // If the VDI's id was reused meanwhile, the returning node holds a leftover, which is no copy whatever its bytes.
    rot_shared_blocks(in, node, returning, [&](Oid oid) {
      const cluster::Vdi* vdi = in.node(node).node()->state().find(oid.vid());
      return vdi && vdi->created_index <= left_at;
    });
  }
  in.node(returning).start();
}

// The last fault of its run: a damaged block that nobody reads stays so, and must not count as a good copy later.
bool lone_rot(Injector& in, FaultClass kind) {
  if (!is_undisturbed(in) || !in.world.redundant()) return false;
  const std::uint64_t left_at = in.world.newest_state().applied;
  const auto node = static_cast<MachineId>(in.choose(in.storing()));
  in.node(node).die(false);
  in.keep(kind, 1u << node, in.past_lease(), [=, &in] { rot_before_return(in, node, left_at); });
  return true;
}

// The node that stood in for the first holds what the second had, until the first has it.
bool relay(Injector& in, FaultClass kind) {
  if (in.config.copies < 2 || in.storing() < 4 || !is_undisturbed(in) || !in.world.redundant()) return false;
  const auto first = static_cast<MachineId>(in.choose(in.storing()));
  const MachineId second = in.other_than(first, in.storing());
  const Time absence = in.past_lease();
  in.node(first).die(false);
  in.restart_after(kind, 1u << first, absence);
  in.keep(kind, 1u << second, absence + milliseconds(20) + in.choose(milliseconds(1500)), [=, &in] {
    in.node(second).die(false);
    in.restart_after(kind, 1u << second, in.past_lease());
  });
  return true;
}

// All lose power when the guests' flushes have ended, with `away` still down.
void lose_power_after_flush(Injector& in, NodeSet away, unsigned looks) {
  constexpr unsigned most_looks = 400;
  if (in.world.now >= in.until) return in.restart_after(FaultClass::dark_takeover, away, 0);
  if (looks == 0)
    for (const auto& guest : in.world.guests) guest->begin_flush();
  if (looks == most_looks || (looks > 0 && std::ranges::all_of(in.world.guests, &Guest::script_done)))
    return all_lose_power(in, in.any_length());
  in.keep(FaultClass::dark_takeover, away, milliseconds(5), [=, &in] { lose_power_after_flush(in, away, looks + 1); });
}

bool dark_takeover(Injector& in, FaultClass kind) {
  const auto owner = in.owner();
  if (!in.may_lose() || !owner) return false;
  // Two nodes may be all replicas of a write. They keep their power, so nothing is lost before the flush.
  enum Victim : std::uint8_t { owners_machine, owners_process, owner_and_next, two_others, victims };
  const std::uint32_t nodes = in.config.nodes;
  const auto victim = in.choose(nodes >= 5 && in.world.all_up() ? victims : owner_and_next);
  NodeSet away = 1u << (victim == two_others ? (*owner + 2) % nodes : *owner);
  if (victim >= owner_and_next) away |= 1u << (*owner + 1) % nodes;
  in.trace("before a flush, these die: " + list_of(away));
  for (NodeMachine* machine : in.each(away)) machine->die(victim == owners_machine);
  in.keep(kind, away, in.config.lease + in.config.lease_margin + in.choose(seconds(1)),
          [=, &in] { lose_power_after_flush(in, away, 0); });
  return true;
}

}  // namespace

Family of_sequences() {
  static constexpr Recipe recipes[] = {
      {FaultClass::lone_witness, lone_witness},  {FaultClass::lone_owner, isolate_owner},
      {FaultClass::late_writes, isolate_owner},  {FaultClass::leader_pair, cut_off_with_leader},
      {FaultClass::lone_rot, lone_rot},          {FaultClass::relay, relay},
      {FaultClass::dark_takeover, dark_takeover}};
  return recipes;
}

}  // namespace sd::sim::faults
