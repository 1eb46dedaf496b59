// Nodes are drained, or lose their identity and return as new ones.
#include <algorithm>

#include "sim/faults/families.hpp"

namespace sd::sim::faults {

namespace {

void undrain(Injector& in, const NodeMachine& machine) {
  if (machine.running()) in.order(cluster::Drain{machine.standing().id, false});
}

// The operator waits until the node says that all its data is elsewhere and that it has no vote, but not for long.
void replace_when_drained(Injector& in, NodeMachine& machine, unsigned looks_left) {
  if (!machine.running()) return;
  const NodeStatus status = status_of(machine);
  // A drive that could not be read while its data moved may hold what the others lack, until it is emptied.
  const bool doubtful = machine.id() == in.bad_node && (in.config.faults & bit(FaultClass::read_error)) != 0 &&
                        !status.recovery.collected;
  const bool ready = status.serving && !status.voter && machine.node()->state().is_drained(status.id) && !doubtful;
  if (in.world.healed() || looks_left == 0) return undrain(in, machine);
  if (!ready || !in.world.all_up() || in.any_active(node_losses))
    return in.keep(FaultClass::replace, 0, milliseconds(200),
                   [&in, &machine, looks_left] { replace_when_drained(in, machine, looks_left - 1); });
  in.trace(machine.name() + " is taken away");
  machine.die(true);
  machine.wipe();
  in.struck |= bit(FaultClass::replace);
  in.restart_after(FaultClass::replace, 1u << machine.id(), milliseconds(100) + in.any_length());
  // Without it every object is as redundant as before, so the others may fail as ever.
  if (in.config.copies > 1 && in.choose(2) == 0) lose_nodes(in, FaultClass::power);
}

bool drain(Injector& in, FaultClass kind) {
  if (in.any_active(node_losses | bits(FaultClass::drain, FaultClass::replace)) || !in.world.redundant()) return false;
  NodeMachine& machine = in.node(static_cast<MachineId>(in.choose(in.storing())));
  if (!in.order(cluster::Drain{machine.standing().id, true})) return false;
  in.trace(machine.name() + " is to be drained");
  if (kind == FaultClass::drain)
    in.keep(kind, 0, milliseconds(500) + in.any_length(), [&] { undrain(in, machine); });
  else
    in.keep(kind, 0, milliseconds(20) + in.choose(milliseconds(400)), [&] { replace_when_drained(in, machine, 20); });
  return true;
}

// Once a run: it tests what stays, not how fast an identity that never returns loses its vote.
bool wipe(Injector& in, FaultClass kind) {
  if (!in.may_forget() || !in.permits((in.begun & bits(kind, FaultClass::disk_loss)) == 0)) return false;
  NodeMachine& machine = in.node(in.any_node());
  in.trace(machine.name() + " loses power, and its drive");
  const bool keeps_drives = machine.running() && machine.node()->state().level >= rebuild_level &&
                            machine.drives() > 1 && machine.disks_in_use().size() == machine.drives() &&
                            machine.unconfirmed_plugs().empty() && in.world.decisions.choose(Site::disks, 4) != 0;
  machine.die(true);
  if (keeps_drives)
    machine.lose_directory();
  else
    machine.wipe();
  in.restart_after(kind, 1u << machine.id(), milliseconds(60) + in.any_length());
  return true;
}

// An old image is recognised only by nodes that remember its later join, also after a power loss.
bool all_have_synced_the_epoch(const World& world) {
  return std::ranges::all_of(world.nodes, [](const auto& machine) {
    if (!machine->running() || machine->node()->state().epochs.empty()) return true;
    return machine->standing().durable_index >= machine->node()->state().epochs.back().log_index;
  });
}

// Another node loses power too, and the last one that has what both have lost is cut off.
void leave_one_witness(Injector& in, MachineId restored) {
  const MachineId second = in.other_than(restored, in.config.nodes);
  const auto rest = in.each(in.all_but(1u << restored | 1u << second));
  if (rest.empty()) return;
  const NodeMachine& witness = *rest.back();
  // A lost leader is removed sooner than other silent nodes. With two copies, the epoch in between has only the replica
  // that is about to be wiped, which exceeds the redundancy.
  if (in.config.copies <= 2 && witness.running() && witness.standing().leader) return;
  if (in.config.copies > 2) {
    in.node(second).die(true);
    in.restart_after(FaultClass::power, 1u << second, milliseconds(60) + in.choose(seconds(1)));
  }
  in.separate(FaultClass::lone_witness, 1u << witness.id(), in.all_but(1u << witness.id()), in.past_lease());
}

void start_until_emptied(Injector& in, NodeMachine& machine) {
  machine.start();
  in.keep(FaultClass::old_image, 1u << machine.id(), milliseconds(500) + in.any_length(), [&] {
    if (machine.running() && machine.standing().serving)
      in.world.fail(Violation::Class::safety, machine.name() + " serves from an old image");
    in.trace("the operator empties the drives of " + machine.name());
    machine.die(true);
    machine.wipe();
    machine.start();
  });
}

void restore_node(Injector& in, NodeMachine& machine, const std::shared_ptr<const SimDisk::Image>& image) {
  if (in.world.healed()) return;
  // A slow link may already be evicting the other replica. An epoch with only this one would then never be covered.
  if (in.any_active(bit(FaultClass::slow_node)) || !in.may_forget() || !all_have_synced_the_epoch(in.world))
    return in.later(milliseconds(200), [&in, &machine, image] { restore_node(in, machine, image); });
  in.trace(machine.name() + " loses power, and its drives are put back to the image");
  machine.die(true);
  machine.disk.restore(*image);
  in.struck |= bit(FaultClass::old_image);
  in.keep(FaultClass::old_image, 1u << machine.id(), milliseconds(60) + in.choose(seconds(1)),
          [&] { start_until_emptied(in, machine); });
  if (!in.any_active(network_cuts) && in.choose(2) == 0) leave_one_witness(in, machine.id());
}

bool take_node_image(Injector& in, FaultClass kind) {
  if (!in.may_lose() || (in.begun & bit(kind)) != 0) return false;
  NodeMachine& machine = in.node(in.any_node());
  in.trace(machine.name() + " loses power, and an image of its drives is kept");
  machine.die(true);
  const auto image = machine.disk.image();
  in.keep(kind, 1u << machine.id(), milliseconds(60) + in.choose(seconds(1)), [&in, &machine, image] {
    machine.start();
    in.later(milliseconds(200) + in.any_length(), [&in, &machine, image] { restore_node(in, machine, image); });
  });
  return true;
}

}  // namespace

Family of_membership() {
  static constexpr Recipe recipes[] = {{FaultClass::drain, drain},
                                       {FaultClass::replace, drain, Recipe::may_fizzle},
                                       {FaultClass::wipe, wipe},
                                       {FaultClass::old_image, take_node_image, Recipe::may_fizzle},
                                       {FaultClass::lose_majority, lose_majority}};
  return recipes;
}

}  // namespace sd::sim::faults
