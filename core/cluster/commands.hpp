// What the cluster's log holds: each way in which its state can change. perform.hpp carries them out.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "core/access/rules.hpp"
#include "core/base/one_of.hpp"
#include "core/base/status.hpp"
#include "core/cluster/attachments.hpp"
#include "core/cluster/clock.hpp"
#include "core/cluster/declared_loss.hpp"
#include "core/cluster/events.hpp"
#include "core/cluster/footprint.hpp"
#include "core/cluster/groups.hpp"
#include "core/cluster/history.hpp"
#include "core/cluster/holders.hpp"
#include "core/cluster/invitations.hpp"
#include "core/cluster/io_limits.hpp"
#include "core/cluster/journal_marks.hpp"
#include "core/cluster/keepers.hpp"
#include "core/cluster/labels.hpp"
#include "core/cluster/loss_record.hpp"
#include "core/cluster/mirrors.hpp"
#include "core/cluster/mutes.hpp"
#include "core/cluster/ownership.hpp"
#include "core/cluster/pools.hpp"
#include "core/cluster/records.hpp"
#include "core/cluster/reservations.hpp"
#include "core/cluster/schedules.hpp"
#include "core/cluster/scrub_position.hpp"
#include "core/cluster/sidelining.hpp"
#include "core/cluster/storage_loss.hpp"
#include "core/cluster/trash.hpp"
#include "core/cluster/vdi_properties.hpp"
#include "core/cluster/write_loss.hpp"

namespace sd::cluster {

struct Format {
  std::uint64_t uuid = 0;
  std::uint8_t copies = 0;
  bool force = false;
  std::uint8_t policy = 0;  // of an erasure code; then `copies` is not looked at
  bool tree = false;        // see State::tree
  static void fields(auto& c, auto& f) { f(c.uuid, c.copies, c.force, c.policy); }
  static void tagged_fields(auto& s, auto& f) { f.at(5)(s.tree); }
};
// also: a restart of a known member, whose disk has seen that incarnation of it
struct Join {
  Member member;
  Incarnation follows = 0;
  // Of a node's first join, so that it is never on the ring of a wrong pool.
  std::optional<LabelOptions> labels = {};
  static void fields(auto& c, auto& f) { f(c.member, c.follows); }
  static void tagged_fields(auto& s, auto& f) { f.at(3)(s.labels); }
};
// Down; `leave`: it said so itself. `with`: others that are silent too, in the same epoch: one in between, in which
// only they are up, would be one in which they alone may hold what was written.
struct Remove {
  NodeId id = 0;
  Incarnation incarnation = 0;
  bool leave = false;
  std::vector<std::pair<NodeId, Incarnation>> with = {};
  static void fields(auto& c, auto& f) {
    f(c.id, c.incarnation, c.leave);
    f.list(c.with, limits::max_members);
  }
};
struct CreateVdi {
  std::string name;
  std::uint64_t size = 0;
  std::uint8_t copies = 0;               // 0: the cluster's
  std::uint8_t policy = 0;               // of an erasure code; then `copies` is not looked at
  std::optional<std::string> pool = {};  // absent: the default pool
  static void fields(auto& c, auto& f) {
    f.text(c.name, limits::max_command);
    f(c.size, c.copies, c.policy);
  }
  static void tagged_fields(auto& s, auto& f) { f.at(5)(s.pool); }
};
struct DeleteVdi {
  DiskId disk;
  bool unless_locked = false;
  static void fields(auto& c, auto& f) { f(c.disk); }
  static void tagged_fields(auto& s, auto& f) { f.at(2)(s.unless_locked); }
};
// All objects of a deleted disk are gone.
struct PurgeVdi {
  DiskId disk;
  static void fields(auto& c, auto& f) { f(c.disk); }
};
// Never smaller.
struct ResizeVdi {
  DiskId disk;
  std::uint64_t size = 0;
  static void fields(auto& c, auto& f) { f(c.disk, c.size); }
};
struct TakeOwnership {
  Vid vid = 0;
  NodeId node = 0;
  Incarnation incarnation = 0;
  std::uint64_t expected_owner_index = 0;
  static void fields(auto& c, auto& f) { f(c.vid, c.node, c.incarnation, c.expected_owner_index); }
};
// Every object is redundant in this epoch: older ones are history.
struct MarkClean {
  Epoch epoch = 0;
  static void fields(auto& c, auto& f) { f(c.epoch); }
};
// Until somebody joins.
struct Shutdown {
  static void fields(auto&, auto&) {}
};
// How long a member that is down keeps its share.
struct SetGrace {
  std::uint32_t milliseconds = 0;
  static void fields(auto& c, auto& f) { f(c.milliseconds); }
};
// Its grace is over: others take its share.
struct Expel {
  NodeId id = 0;
  Incarnation incarnation = 0;
  static void fields(auto& c, auto& f) { f(c.id, c.incarnation); }
};
// Planned: its share moves away while it serves; or back.
struct Drain {
  NodeId id = 0;
  bool on = false;
  bool with_fewer_copies = false;  // a pool that is left with too few failure domains gets a limit: copy_limit.hpp
  static void fields(auto& c, auto& f) { f(c.id, c.on); }
  static void tagged_fields(auto& c, auto& f) { f.at(3)(c.with_fewer_copies); }
};
// A member without a drive for objects gives its share to the others, if there are any. From operations_level on.
struct ReportDrives {
  NodeId id = 0;
  Incarnation incarnation = 0;
  bool has_none = false;
  static void fields(auto& c, auto& f) { f(c.id, c.incarnation, c.has_none); }
};
// A DeclareLoss of all damage and of every node that is down, at any level.
struct GiveUp {
  static void fields(auto&, auto&) {}
};
// Of every node.
struct SetThrottle {
  RecoveryRates rates;
  static void fields(auto& c, auto& f) { f(c.rates); }
};
// Off: objects are made redundant only when clients touch them.
struct SwitchRecovery {
  bool enabled = true;
  static void fields(auto& c, auto& f) { f(c.enabled); }
};
// It is gone for good, and nothing waits for it: see is_forgettable.
struct Forget {
  NodeId id = 0;
  Incarnation incarnation = 0;
  static void fields(auto& c, auto& f) { f(c.id, c.incarnation); }
};

// Another redundancy for a disk: its data move, see Vdi::successor. Until it has an owner it has none.
struct AlterVdi {
  DiskId disk;
  std::uint8_t copies = 0;
  std::uint8_t policy = 0;               // of an erasure code; then `copies` is not looked at
  std::optional<std::string> pool = {};  // to move to; unless a redundancy is named, it gets that pool's
  bool cancel = false;                   // the running conversion instead: see Vdi::returning
  static void fields(auto& c, auto& f) { f(c.disk, c.copies, c.policy); }
  static void tagged_fields(auto& s, auto& f) {
    f.at(4)(s.pool);
    f.at(5)(s.cancel);
  }
};
// The owner's: data objects [from, to) are at the successor, durably, and writes to them wait for the outcome.
// `generation`: in which that is so. `finish`: all are, and the successor is the disk now.
// After a cancel, objects [to, from) are back at the disk, and `finish` deletes the successor.
struct MoveOn {
  DiskId disk;
  std::uint64_t generation = 0;
  std::uint64_t from = 0, to = 0;
  bool finish = false;
  std::uint64_t cancelled = 0;  // Vdi::cancelled as the owner knew it
  static void fields(auto& c, auto& f) { f(c.disk, c.generation, c.from, c.to, c.finish); }
  static void tagged_fields(auto& s, auto& f) { f.at(6)(s.cancelled); }
};
// What new disks get.
struct AlterDefault {
  std::uint8_t copies = 0;
  std::uint8_t policy = 0;  // as in AlterVdi
  bool grows = false;       // the copies need not have their failure domains yet: see copy_limit.hpp
  static void fields(auto& c, auto& f) { f(c.copies, c.policy); }
  static void tagged_fields(auto& c, auto& f) { f.at(3)(c.grows); }
};

// Refused with `locked` while another holds the disk. `vid` and `known_as` as clients know the disk: see State::disk.
struct LockDisk {
  Vid vid = 0;
  std::uint64_t known_as = 0;
  DiskLock holder;  // its index is not looked at
  static void fields(auto& c, auto& f) { f(c.vid, c.known_as, c.holder); }
};
// Ends the lock that is held since that log index (DiskLock::since), and no other. A named holder is fenced.
struct UnlockDisk {
  Vid vid = 0;
  std::uint64_t known_as = 0;
  std::uint64_t index = 0;
  static void fields(auto& c, auto& f) { f(c.vid, c.known_as, c.index); }
};

// The disk as it is becomes NAME@TAG. Refused with busy while it moves to another redundancy. The result names the
// snapshot.
struct SnapshotVdi {
  DiskId disk;
  std::string tag;
  static void fields(auto& c, auto& f) {
    f(c.disk);
    f.text(c.tag, limits::max_command);
  }
};
// The owner's word.
struct SealVdi {
  DiskId snapshot;
  bool unflushed = false;  // see Vdi; a later command without it says that the flush has succeeded
  static void fields(auto& c, auto& f) { f(c.snapshot); }
  static void tagged_fields(auto& s, auto& f) { f.at(2)(s.unflushed); }
};
// A new disk that begins with what the source holds: a snapshot, or a disk as it is now (refused as SnapshotVdi).
struct CloneVdi {
  DiskId source;
  std::string name;
  std::optional<std::string> pool = {};  // absent: the source's; in another it gets that pool's redundancy
  static void fields(auto& c, auto& f) {
    f(c.source);
    f.text(c.name, limits::max_command);
  }
  static void tagged_fields(auto& s, auto& f) { f.at(3)(s.pool); }
};
// The disk is what its snapshot is. Whoever was connected to it is connected to nothing.
struct RollbackVdi {
  DiskId disk, snapshot;
  bool unless_locked = false;
  static void fields(auto& c, auto& f) { f(c.disk, c.snapshot); }
  static void tagged_fields(auto& s, auto& f) { f.at(3)(s.unless_locked); }
};
// Of a disk and its snapshots. Whoever is connected stays so.
struct RenameVdi {
  DiskId disk;
  std::string name;
  static void fields(auto& c, auto& f) {
    f(c.disk);
    f.text(c.name, limits::max_command);
  }
};
// The disk ends earlier: what lies behind is lost, and reads as zeros if it grows again. Refused as SnapshotVdi.
struct ShrinkVdi {
  DiskId disk;
  std::uint64_t size = 0;
  bool unless_locked = false;
  static void fields(auto& c, auto& f) { f(c.disk, c.size); }
  static void tagged_fields(auto& s, auto& f) { f.at(3)(s.unless_locked); }
};
// Its owner's word: nobody shares anything with this hidden entry any more, and its children skip it.
struct ReleaseVdi {
  DiskId snapshot;
  static void fields(auto& c, auto& f) { f(c.snapshot); }
};

// The VDI has a durable copy of all that it shared in bytes [to, from), and stops sharing from `to` on. With `to` 0 it
// has no parent afterwards. Refused with busy if the entry is no longer the VDI. From layers_level on.
struct UnshareVdi {
  DiskId disk;
  std::uint64_t from = 0, to = 0;
  static void fields(auto& c, auto& f) { f(c.disk, c.from, c.to); }
};

// Nothing is taken without a key from now on, on any port of any node; or it is again.
struct Secure {
  bool on = false;
  static void fields(auto& c, auto& f) { f(c.on); }
};
// Who may use a disk. Without a client: the disk's list goes away.
struct SetGrant {
  DiskId disk;
  access::Grant grant;
  static void fields(auto& c, auto& f) { f(c.disk, c.grant); }
};

struct SetAttribute {
  DiskId disk;
  std::string key;
  std::string value;
  bool remove = false;  // it goes away, and `value` is not looked at
  bool fresh = false;   // only if there is none of that key
  static void fields(auto& c, auto& f) {
    f(c.disk);
    f.text(c.key, limits::max_command);
    f.text(c.value, limits::max_command);
    f(c.remove, c.fresh);
  }
};
// The vnodes of these members, whatever they say themselves, in one epoch.
struct SetWeights {
  std::vector<std::pair<NodeId, std::uint16_t>> weights;
  static void fields(auto& c, auto& f) { f.list(c.weights, limits::max_members); }
};

// A member has lost one of its disks: in a new epoch every object is looked at, and copied to it again.
struct LoseDisk {
  NodeId id = 0;
  Incarnation incarnation = 0;
  // Begins no epoch, and only records what the member still lacks. From storage_loss_level on.
  std::optional<StorageLoss> report = {};
  static void fields(auto& c, auto& f) { f(c.id, c.incarnation); }
  static void tagged_fields(auto& c, auto& f) { f.at(3)(c.report); }
};

// All members can do this level, and it holds from now on. Refused with not_enough_nodes while one cannot, up or down.
struct RaiseLevel {
  Level level = 0;
  static void fields(auto& c, auto& f) { f(c.level); }
};

// The floor on redundancy (min_copies.hpp) of a VDI, or with vid 0 of the cluster. `copies` 0 removes it, and
// auto_min_copies makes it follow each VDI's redundancy.
struct SetMinCopies {
  DiskId disk;
  std::uint8_t copies = 0;
  static void fields(auto& c, auto& f) { f(c.disk, c.copies); }
};

// The index is the value in the log, so alternatives are only ever appended.
using CommandBody =
    OneOf<Format, Join, Remove, CreateVdi, DeleteVdi, PurgeVdi, ResizeVdi, TakeOwnership, MarkClean, Shutdown,
          SetThrottle, SetGrace, Expel, Drain, GiveUp, SwitchRecovery, Forget, AlterVdi, MoveOn, AlterDefault,
          SnapshotVdi, SealVdi, CloneVdi, RollbackVdi, RenameVdi, ReleaseVdi, ShrinkVdi, LockDisk, UnlockDisk, Secure,
          SetGrant, SetAttribute, SetWeights, LoseDisk, RaiseLevel, AttachHolder, DetachHolder, TransferLock,
          ReadmitHolder, ReserveLock, SetMinCopies, HandOver, Sideline, EndSideline, ReassignShare, EndProbation,
          SwitchSidelining, UnshareVdi, Evacuate, AddAttachment, RemoveAttachment, Tick, EditGroup, SnapshotGroup,
          PassBarrier, RollbackGroup, CloneGroup, SetTrashRetention, TrashVdi, RestoreFromTrash, PurgeFromTrash,
          SetSchedule, DeleteSchedule, RunSchedule, FinishBackup, SetMirror, ControlMirror, GreetMirror, ReportMirror,
          BeginTransfer, AdvanceTransfer, ReplaceVdi, SetLabels, SetPool, DeletePool, MarkJournals, SetVdi,
          MarkRangesClean, SetScrubPeriod, MarkScrub, BeginRepairs, EraseInTransfer, NoteDamage, SeedTransfer,
          RegisterHolder, UnregisterHolder, KeepWrites, RecallKeeper, ReleaseKeeper, EvictKeeper, OutwaitAbsent,
          DeclareLoss, NoteLoss, ReviseLoss, AcknowledgeLoss, NoteLostChanges, GrowFootprint, Reserve, Unreserve,
          SetMute, Invite, RevokeInvitation, RecordEvent, ReportDrives>;

struct Command {
  NodeId proposer = 0;
  Incarnation proposer_incarnation = 0;
  std::uint64_t number = 0;  // the proposer's own count; 0: not tracked, may take effect twice
  CommandBody body;
  Origin origin = {};  // from operations_level on
};

// As a tagged record after this byte. The log also holds older formats: see core/compat/commands.hpp.
inline constexpr char tagged_command = '\xff';
void encode(const Command& command, std::string& out, bool with_origin = true);
std::optional<Command> decode_command(std::string_view bytes);

struct Result {
  Status status = Status::ok;
  Vid vid = 0;  // of a created VDI
};

}  // namespace sd::cluster
