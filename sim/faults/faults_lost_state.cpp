// The kinds of loss in docs/design/lost-state.md. Each hits one drive while its node has no power. Often all nodes have
// lost power, and another one stays away for longer than peering waits.
#include <algorithm>

#include "core/replication/context.hpp"
#include "sim/faults/families.hpp"
#include "sim/faults/stored_journal.hpp"
#include "sim/guests/guest.hpp"

namespace sd::sim::faults {

namespace {

struct Drive {
  NodeMachine& machine;
  std::uint8_t number;

  StoredJournal journal() const { return {machine.disk, number}; }
  std::vector<FileId> files(FileKind kind) const {
    std::vector<FileId> found = machine.disk.files();
    std::erase_if(found, [&](FileId file) { return file.disk != number || file.kind != kind; });
    return found;
  }
};

// A node that does not serve may not have replaced a damaged superblock yet.
bool may_damage(Injector& in, const NodeMachine& machine) {
  return in.config.copies > 1 && in.may_lose() && !in.misses_a_drive() && machine.running() &&
         machine.standing().serving;
}

std::optional<Drive> any_drive(Injector& in) {
  NodeMachine& machine = in.node(static_cast<MachineId>(in.choose(in.storing())));
  if (!may_damage(in, machine)) return std::nullopt;
  const std::vector<std::uint8_t> used = machine.disks_in_use();
  return Drive{machine, used[in.choose(used.size())]};
}

void cut_power(Injector& in, NodeMachine& victim) {
  if (in.choose(4) == 0) {
    victim.die(true);
    return in.restart_after(FaultClass::power, 1u << victim.id(), in.any_length());
  }
  const NodeSet late = 1u << in.other_than(victim.id(), in.storing());
  in.trace("power loss of all nodes; node " + list_of(late) + " will be late");
  for (const auto& machine : in.world.nodes) machine->die(true);
  in.world.all_lost_power();
  in.restart_after(FaultClass::power_all, in.all_but(late), milliseconds(60));
  in.restart_after(FaultClass::power_all, late, replication::absence_patience + in.choose(seconds(20)));
  for (const auto& guest : in.world.guests) guest->begin_read_back();  // before writes hide a loss
}

// Whether the node was up in an epoch of the history, in an earlier incarnation, while another one was not.
bool may_have_been_alone(const cluster::State& state, NodeId node) {
  return std::ranges::any_of(state.epochs, [&](const cluster::EpochRecord& epoch) {
    const auto at = std::ranges::find(epoch.members, node, &cluster::RingMember::id);
    return at != epoch.members.end() && at->up && !state.is_up(node, at->incarnation) &&
           std::ranges::count_if(epoch.members, &cluster::RingMember::up) < std::ssize(state.epochs.back().members);
  });
}

// Nobody can tell what was written in an epoch whose only replica is damaged. The operator accepts the other copies
// then, and the guests' models still demand every flushed write. Beyond the redundancy that would accept a real loss.
void await_recovery(Injector& in, FaultClass kind, NodeMachine& machine) {
  in.keep(kind, 1u << machine.id(), seconds(1), [&in, kind, &machine] {
    if (in.config.break_plan) return;
    if (in.world.all_up()) {
      const cluster::State& state = machine.node()->state();
      if (!status_of(machine).lost_writes) return;
      if (state.forced_at < state.epochs.back().log_index && may_have_been_alone(state, machine.standing().id)) {
        in.trace("the operator forces the recovery");
        machine.order(cluster::GiveUp{});
      }
    }
    await_recovery(in, kind, machine);
  });
}

bool note_loss(Injector& in, FaultClass kind, const Drive& drive, const std::string& what) {
  in.trace("drive " + std::to_string(drive.number) + " of " + drive.machine.name() + ": " + what);
  in.struck |= bit(kind);
  await_recovery(in, kind, drive.machine);
  return true;
}

void damage_block(Injector& in, SimDisk& disk, FileId file, std::uint64_t offset) {
  switch (in.choose(3)) {
    case 0: disk.flip_bit_at(file, offset + 16); break;
    case 1: disk.overwrite(file, offset, std::vector<std::byte>(limits::block_size)); break;
    default: disk.spoil_page_at(file, offset);
  }
}

bool damage_journal(Injector& in, FaultClass kind) {
  const auto drive = any_drive(in);
  if (!drive) return false;
  cut_power(in, drive->machine);
  const StoredJournal stored = drive->journal();
  const std::vector<std::uint64_t> blocks = stored.confirmed_blocks();
  const std::uint64_t offset = blocks[in.choose(blocks.size())];
  damage_block(in, drive->machine.disk, stored.file, offset);
  return note_loss(in, kind, *drive, "the journal is damaged at " + std::to_string(offset));
}

// Identities, drive labels and the cluster log have second copies, so this must cost nothing.
bool damage_second_copy(Injector& in, FaultClass kind) {
  const auto drive = any_drive(in);
  if (!drive) return false;
  drive->machine.die(true);
  in.restart_after(FaultClass::power, 1u << drive->machine.id(), in.any_length());
  const auto files = drive->files(drive->number == 0 && in.choose(2) == 0 ? FileKind::raft : FileKind::identity);
  if (files.empty()) return true;
  const FileId file = files[in.choose(files.size())];
  // The log gets its second copies only when it is rewritten, just after the node has learnt the format level.
  const auto single_frame = std::as_bytes(std::span(std::string_view("SHDLOG01")));
  if (std::ranges::equal(drive->machine.disk.peek(file, 0, single_frame.size()), single_frame)) return true;
  const std::uint64_t block = in.choose(file.kind == FileKind::raft ? 8 : 2);
  damage_block(in, drive->machine.disk, file, block * limits::block_size);
  return note_loss(in, kind, *drive,
                   "block " + std::to_string(block) + " of the " +
                       (file.kind == FileKind::raft ? "cluster log" : "identity") + " is damaged");
}

// Objects that were created or removed since the last checkpoint would hide a deleted one from the count.
bool has_exact_count(const Drive& drive) {
  const StoredJournal stored = drive.journal();
  std::set<std::pair<std::uint64_t, std::uint8_t>> objects;
  for (const FileKind kind : {FileKind::object, FileKind::object_meta})
    for (const FileId file : drive.files(kind)) objects.emplace(file.id, file.strip);
  return !objects.empty() && objects.size() == stored.super.meta_files &&
         std::ranges::none_of(stored.batches, [](const StoredJournal::Batch& batch) {
           return std::ranges::count(batch.contents.records, journal::Kind::remove, &journal::Record::kind) > 0;
         });
}

bool delete_files(Injector& in, FaultClass kind) {
  const auto drive = any_drive(in);
  if (!drive || drive->machine.disk.extents(drive->number).extent_bytes > 0) return false;
  const bool objects = in.choose(16) != 0;
  if (objects && !has_exact_count(*drive)) return false;
  cut_power(in, drive->machine);
  SimDisk& disk = drive->machine.disk;
  if (!objects || !has_exact_count(*drive)) {
    disk.lose(drive->journal().file);
    return note_loss(in, kind, *drive, "the journal is deleted");
  }
  const std::vector<FileId> files = drive->files(FileKind::object_meta);
  const bool with_data = in.choose(3) != 0;
  const std::uint64_t certain = in.choose(files.size());
  for (std::size_t i = 0; i < files.size(); ++i) {
    if (i != certain && in.choose(2) == 0) continue;
    disk.lose(files[i]);
    if (with_data) disk.lose({FileKind::object, files[i].strip, files[i].id, files[i].disk});
  }
  return note_loss(in, kind, *drive, with_data ? "objects are deleted" : "metadata files are deleted");
}

struct DriveImage {
  Drive drive;
  std::shared_ptr<const SimDisk::Image> contents;
  std::uint64_t journal_id = 0, last_batch = 0;
  std::uint32_t process = 0;
};

// An image shows its age by a later journal mark, or by the label of an earlier process.
bool is_known_to_be_old(const Injector& in, const DriveImage& image) {
  const NodeMachine& machine = image.drive.machine;
  if (image.drive.number != 0 && machine.incarnations() != image.process) return true;
  const auto& marks = in.world.newest_state().journal_marks;
  const auto of_node = marks.find(machine.standing().id);
  if (of_node == marks.end()) return false;
  const auto mark = of_node->second.batches.find(image.journal_id);
  return mark != of_node->second.batches.end() && mark->second > image.last_batch;
}

void restore_drive(Injector& in, const DriveImage& image) {
  NodeMachine& machine = image.drive.machine;
  if (in.world.now >= in.until || machine.disk.has_failed(image.drive.number)) return;
  if (!may_damage(in, machine) || !is_known_to_be_old(in, image))
    return in.later(milliseconds(200), [&in, image] { restore_drive(in, image); });
  cut_power(in, machine);
  machine.disk.restore_drive(*image.contents, image.drive.number);
  note_loss(in, FaultClass::drive_image, image.drive, "it is put back to its image");
}

bool take_drive_image(Injector& in, FaultClass kind) {
  const auto drive = any_drive(in);
  if (!drive || (in.begun & bit(kind)) != 0) return false;
  in.trace("an image of drive " + std::to_string(drive->number) + " of " + drive->machine.name() + " is taken");
  const StoredJournal stored = drive->journal();
  restore_drive(in, {*drive, drive->machine.disk.image(), stored.super.journal_id,
                     stored.super.tail_sequence + stored.batches.size(), drive->machine.incarnations()});
  return true;
}

}  // namespace

Family of_lost_state() {
  static constexpr Recipe recipes[] = {{FaultClass::journal_rot, damage_journal},
                                       {FaultClass::label_rot, damage_second_copy, Recipe::may_fizzle},
                                       {FaultClass::lost_files, delete_files},
                                       {FaultClass::drive_image, take_drive_image, Recipe::may_fizzle}};
  return recipes;
}

}  // namespace sd::sim::faults
