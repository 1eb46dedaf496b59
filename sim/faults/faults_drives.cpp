// Drives are slow, return errors, lie, fill up, fail, and are replaced.
#include <algorithm>

#include "sim/faults/families.hpp"
#include "sim/operators/admin.hpp"

namespace sd::sim::faults {

namespace {

// Changes a setting of the node's drives for a while.
template <typename T>
bool misbehave(Injector& in, FaultClass kind, MachineId node, T DiskConfig::* setting, std::uint64_t value) {
  T& place = in.node(node).disk.config.*setting;
  place = static_cast<T>(value);
  in.trace(std::string(fault_names[static_cast<std::size_t>(kind)]) + " at node " + std::to_string(node));
  in.keep(kind, 1u << node, in.any_length(), [&place, usual = in.config.disk.*setting] { place = usual; });
  return true;
}

// All files, or one kind. Otherwise the journal, which is the busiest, would take nearly every fault.
std::optional<FileKind> any_files(Injector& in) {
  constexpr FileKind kinds[] = {FileKind::identity, FileKind::raft, FileKind::journal, FileKind::object,
                                FileKind::object_meta};
  const std::uint64_t choice = in.choose(std::size(kinds) + 2);
  return choice < std::size(kinds) ? std::optional(kinds[choice]) : std::nullopt;
}

bool slow_drive(Injector& in, FaultClass kind) {
  const MachineId node = in.any_node();
  return misbehave(in, kind, node, &DiskConfig::slow_factor, in.choose(2) == 0 ? 10 : 500);
}

bool stall_syncs(Injector& in, FaultClass kind) {
  const MachineId node = in.any_node();
  in.node(node).disk.config.stall = milliseconds(20) + in.choose(seconds(3) >> in.choose(5));
  in.node(node).disk.config.bad_syncs_of = any_files(in);
  return misbehave(in, kind, node, &DiskConfig::stall_per_thousand, 10 + in.choose(990));
}

bool fail_reads(Injector& in, FaultClass kind) {
  return misbehave(in, kind, in.bad_node, &DiskConfig::read_error_per_million, 1000 + in.choose(100'000));
}

// Some syncs happen only when a node starts, or at the checkpoint when it stops.
bool fail_syncs(Injector& in, FaultClass kind) {
  if (!in.may_lose() || !in.may_fail_a_drive()) return false;
  NodeMachine& machine = in.node(in.bad_node);
  machine.disk.config.bad_syncs_of = any_files(in);
  misbehave(in, kind, in.bad_node, &DiskConfig::sync_error_per_thousand, 50 + in.choose(900));
  if (in.choose(2) == 0) return true;
  machine.stop();
  in.restart_after(FaultClass::stop, 1u << in.bad_node, in.choose(milliseconds(200)));
  return true;
}

bool lie_about_syncs(Injector& in, FaultClass kind) {
  return misbehave(in, kind, in.bad_node, &DiskConfig::lying_sync, 1);
}

bool lose_writes(Injector& in, FaultClass kind) {
  return in.world.redundant() &&
         misbehave(in, kind, in.bad_node, &DiskConfig::lost_write_per_million, 1000 + in.choose(100'000));
}

bool rot(Injector& in, FaultClass) {
  if (!in.world.redundant()) return false;
  SimDisk& disk = in.node(in.bad_node).disk;
  const FileKind file = in.choose(4) == 0 ? FileKind::object_meta : FileKind::object;
  const bool unreadable = file == FileKind::object && in.world.decisions.chance(Site::disk_fault, 1, 3);
  in.trace((unreadable ? "a page cannot be read any more at node " : "a bit rots at node ") +
           std::to_string(in.bad_node));
  return unreadable ? disk.spoil_page(file) : disk.flip_bit(file);
}

// The node must exit after its timeout, and the others go on.
bool hang(Injector& in, FaultClass kind) {
  NodeMachine& machine = in.node(in.any_node());
  if (!in.may_lose() || !machine.running()) return false;
  in.trace("the drive of " + machine.name() + " hangs");
  machine.disk.config.hangs = true;
  in.keep(kind, 1u << machine.id(), seconds(1) + in.any_length(), [&in, &machine, process = machine.incarnations()] {
    constexpr Time slack = seconds(3);  // it looks once a second, by a clock that may drift
    const Time waited = machine.disk.oldest(in.world.now);
    if (machine.running() && machine.incarnations() == process && waited > machine.options().disk_patience + slack &&
        !in.any_active(bit(FaultClass::pause)))
      in.world.fail(Violation::Class::liveness, machine.name() + " goes on with a drive that has not replied for " +
                                                    std::to_string(waited / milliseconds(1)) + " ms");
    machine.disk.config.hangs = false;
    machine.die(false);
    machine.start();
  });
  return true;
}

bool limit_space(Injector& in, FaultClass kind, std::uint64_t free_bytes, Time length) {
  SimDisk& disk = in.node(in.bad_node).disk;
  if (disk.used() < in.config.journal_bytes) return false;  // a new node needs space to begin with
  disk.config.capacity = disk.used() + free_bytes;
  if (in.node(in.bad_node).responds() && in.choose(2) == 0) in.node(in.bad_node).tell_space();
  in.trace("node " + std::to_string(in.bad_node) + " has " + std::to_string(free_bytes) + " bytes free");
  in.keep(kind, 0, length, [&in, &disk] {
    in.world.circumstances.note_shortage(in.world.now);
    disk.config.capacity = in.config.disk.capacity;
  });
  return true;
}

// Often not even a block is left, and the node must start like that.
bool fill_drive(Injector& in, FaultClass kind) {
  const bool wholly = in.choose(4) == 0;
  const std::uint64_t free_bytes = in.choose(wholly ? 16u << 10 : 1u << 20);
  if (!limit_space(in, kind, free_bytes, in.any_length())) return false;
  if (wholly && !in.any_active(node_losses)) {
    in.node(in.bad_node).die(false);
    in.restart_after(FaultClass::kill, 1u << in.bad_node, milliseconds(60));
  }
  return true;
}

// Guests' new blocks stop at the reserve, and copies at twice that. Mostly a node is expelled too, so that this one is
// asked to take copies.
bool tighten_drive(Injector& in, FaultClass kind) {
  const std::uint64_t reserve = in.node(in.bad_node).options().reserve_bytes;
  const std::uint64_t free_bytes = reserve + in.choose(reserve + reserve / 8);
  if (!limit_space(in, kind, free_bytes, seconds(4) + 2 * in.any_length())) return false;
  if (const MachineId lost = in.any_node(); in.choose(4) != 0 && in.may_lose()) {
    in.node(lost).die(false);
    in.restart_after(FaultClass::kill, 1u << lost, in.past_lease());
  }
  return true;
}

// The operator restarts the node with --take-back-disks.
void take_drive_back(Injector& in, NodeMachine& machine, std::uint8_t drive) {
  if (!machine.running() || in.any_active(node_losses)) return;
  in.trace("drive " + std::to_string(drive) + " of " + machine.name() + " is taken back");
  machine.die(false);
  machine.take_drive_back(drive);
  machine.start();
}

bool lose_drive(Injector& in, FaultClass kind) {
  const bool during_recovery = !in.world.redundant() && in.can_spare_a_copy();
  if (!during_recovery && (!in.may_forget() || in.misses_a_drive())) return false;
  NodeMachine& machine = in.node(in.any_node());
  const auto drive = static_cast<std::uint8_t>(1 + in.choose(in.config.disks - 1));
  in.trace("drive " + std::to_string(drive) + " of " + machine.name() + " fails");
  if (std::ranges::count(machine.disks_in_use(), drive) > 0) in.struck |= bit(kind);
  if (in.world.newest_state().level >= disasters_level && in.choose(3) == 0) {
    machine.disconnect_drive(drive);
    in.keep(kind, 0, milliseconds(10) + in.choose(milliseconds(400)),
            [&in, &machine, drive] { take_drive_back(in, machine, drive); });
  } else {
    machine.lose_disk(drive);
  }
  in.world.member_died();  // beyond the plan, unflushed writes may have depended on this drive
  in.keep(kind, 0, seconds(2) + in.any_length());
  return true;
}

// A node with one drive numbers a plugged drive differently after a restart, which SimDisk cannot follow.
bool plug_drive(Injector& in, FaultClass kind) {
  const MachineId node = in.any_node();
  const std::uint8_t drives = in.node(node).drives();
  if (drives < 2 || drives > 4 || in.admins_await_replies || !in.admins[0]->done()) return false;
  in.trace("a drive is plugged into node " + std::to_string(node));
  in.admins[0]->order(client::NodeDiskChange{NodeMachine::drive_path(drives), client::DiskChange::plug}, node);
  in.keep(kind, 0, in.any_length(), [&in, node] {
    if (in.admins_await_replies || !in.admins[0]->done()) return;
    const auto old = static_cast<std::uint32_t>(in.choose(in.node(node).drives() - 1u));
    in.trace("drive " + std::to_string(old) + " of node " + std::to_string(node) + " is to be drained");
    in.admins[0]->order(client::NodeDiskChange{NodeMachine::drive_path(old), client::DiskChange::drain}, node);
  });
  return true;
}

}  // namespace

Family of_drives() {
  static constexpr Recipe recipes[] = {{FaultClass::slow_disk, slow_drive, Recipe::one_at_a_time},
                                       {FaultClass::stall, stall_syncs, Recipe::one_at_a_time},
                                       {FaultClass::read_error, fail_reads, Recipe::one_at_a_time},
                                       {FaultClass::sync_error, fail_syncs},
                                       {FaultClass::lying_sync, lie_about_syncs, Recipe::one_at_a_time},
                                       {FaultClass::lost_write, lose_writes, Recipe::one_at_a_time},
                                       {FaultClass::rot, rot},
                                       {FaultClass::block_rot, rot_blocks},
                                       {FaultClass::hang, hang},
                                       {FaultClass::full, fill_drive, Recipe::one_at_a_time},
                                       {FaultClass::tight, tighten_drive, Recipe::one_at_a_time},
                                       {FaultClass::disk_loss, lose_drive, Recipe::may_fizzle},
                                       {FaultClass::plug, plug_drive}};
  return recipes;
}

}  // namespace sd::sim::faults
