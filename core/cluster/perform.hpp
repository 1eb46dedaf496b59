// What each command does to the state; `index` is its place in the log. Only State::apply calls these. A command that
// is refused changes nothing.
#pragma once
#include <expected>

#include "core/cluster/lineage.hpp"
#include "core/cluster/quota.hpp"
#include "core/cluster/state.hpp"

namespace sd::cluster {

// --- perform_cluster.cpp

Result perform(State& state, std::uint64_t index, const Format&);
Result perform(State& state, std::uint64_t index, const Shutdown&);
Result perform(State& state, std::uint64_t index, const RaiseLevel&);
Result perform(State& state, std::uint64_t index, const Secure&);
Result perform(State& state, std::uint64_t index, const SwitchRecovery&);
Result perform(State& state, std::uint64_t index, const SetThrottle&);
Result perform(State& state, std::uint64_t index, const SetScrubPeriod&);
Result perform(State& state, std::uint64_t index, const MarkScrub&);
Result perform(State& state, std::uint64_t index, const SetGrace&);
Result perform(State& state, std::uint64_t index, const AlterDefault&);
// A disk with nothing but the pool and the redundancy that these ask for, or why it cannot have that.
std::expected<Vdi, Status> redundancy_for(const State& state, std::uint8_t copies, std::uint8_t policy,
                                          PoolId pool = default_pool);

// --- labels.cpp, pools.cpp, vdi_properties.cpp

Result join_with_labels(State& state, std::uint64_t index, const Join&);
Result perform(State& state, std::uint64_t index, const SetLabels&);
Result perform(State& state, std::uint64_t index, const SetPool&);
Result perform(State& state, std::uint64_t index, const DeletePool&);
Result perform(State& state, std::uint64_t index, const SetVdi&);

// --- history.cpp, min_copies.cpp

Result perform(State& state, std::uint64_t index, const MarkRangesClean&);
Result perform(State& state, std::uint64_t index, const SetMinCopies&);

// --- perform_members.cpp

Result perform(State& state, std::uint64_t index, const Join&);
Result perform(State& state, std::uint64_t index, const Remove&);
Result perform(State& state, std::uint64_t index, const Expel&);
Result perform(State& state, std::uint64_t index, const Drain&);
Result perform(State& state, std::uint64_t index, const ReportDrives&);
Result perform(State& state, std::uint64_t index, const Forget&);
Result perform(State& state, std::uint64_t index, const MarkJournals&);
Result perform(State& state, std::uint64_t index, const GiveUp&);
Result perform(State& state, std::uint64_t index, const DeclareLoss&);
Result perform(State& state, std::uint64_t index, const NoteLoss&);
Result perform(State& state, std::uint64_t index, const ReviseLoss&);
Result perform(State& state, std::uint64_t index, const AcknowledgeLoss&);
Result perform(State& state, std::uint64_t index, const NoteLostChanges&);

// --- footprint.cpp

Result perform(State& state, std::uint64_t index, const GrowFootprint&);
Result perform(State& state, std::uint64_t index, const SetWeights&);
Result perform(State& state, std::uint64_t index, const LoseDisk&);
Result perform(State& state, std::uint64_t index, const MarkClean&);
Result perform(State& state, std::uint64_t index, const Sideline&);
Result perform(State& state, std::uint64_t index, const EndSideline&);
Result perform(State& state, std::uint64_t index, const ReassignShare&);
Result perform(State& state, std::uint64_t index, const Evacuate&);
Result perform(State& state, std::uint64_t index, const EndProbation&);
Result perform(State& state, std::uint64_t index, const SwitchSidelining&);
Result perform(State& state, std::uint64_t index, const OutwaitAbsent&);
// Before and after a change of labels or pools.
Objection layout_change_objection(const State& state);
void begin_epoch_if_layout_changed(State& state, std::uint64_t index);
// After any command: returns the sidelined members that can no longer be spared to the write path.
void recall_needed_members(State& state, std::uint64_t index);

// --- perform_disks.cpp

Result perform(State& state, std::uint64_t index, const CreateVdi&, const Pool* pool);
Result perform(State& state, std::uint64_t index, const DeleteVdi&);
Result perform(State& state, std::uint64_t index, const PurgeVdi&);
Result perform(State& state, std::uint64_t index, const ResizeVdi&);
Result perform(State& state, std::uint64_t index, const TakeOwnership&);
Result perform(State& state, std::uint64_t index, const AlterVdi&, const Pool* pool);
Result perform(State& state, std::uint64_t index, const MoveOn&);
Result perform(State& state, std::uint64_t index, const SetGrant&);
Result perform(State& state, std::uint64_t index, const SetAttribute&);
Vdi* entry_of(State& state, const DiskId& disk);  // null: it is gone
Vid free_vid(const State& state, const std::string& name);
void begin_deleting(State& state, Vdi& vdi);

// --- keepers.cpp

Result perform(State& state, std::uint64_t index, const KeepWrites&);
Result perform(State& state, std::uint64_t index, const RecallKeeper&);
Result perform(State& state, std::uint64_t index, const ReleaseKeeper&);
Result perform(State& state, std::uint64_t index, const EvictKeeper&);

// --- reservations.cpp, mutes.cpp, invitations.cpp, events.cpp

Result perform(State& state, std::uint64_t index, const Reserve&);
Result perform(State& state, std::uint64_t index, const Unreserve&);
Result perform(State& state, std::uint64_t index, const SetMute&);
Result perform(State& state, std::uint64_t index, const Invite&);
Result perform(State& state, std::uint64_t index, const RevokeInvitation&);
Result perform(State& state, std::uint64_t index, const RecordEvent&);

// --- ownership.cpp

Result perform(State& state, std::uint64_t index, const HandOver&);

// --- perform_locks.cpp

Result perform(State& state, std::uint64_t index, const LockDisk&);
Result perform(State& state, std::uint64_t index, const UnlockDisk&);
Result perform(State& state, std::uint64_t index, const ReserveLock&);
Result perform(State& state, std::uint64_t index, const AttachHolder&);
Result perform(State& state, std::uint64_t index, const DetachHolder&);
Result perform(State& state, std::uint64_t index, const TransferLock&);
Result perform(State& state, std::uint64_t index, const ReadmitHolder&);
Result perform(State& state, std::uint64_t index, const RegisterHolder&);
Result perform(State& state, std::uint64_t index, const UnregisterHolder&);
void set_lock(State& state, Vdi& vdi, const DiskLock& lock);
void give_to_holder(State& state, std::uint64_t index, Vdi& vdi, const std::string& holder);
void release_lock(State& state, std::uint64_t index, Vdi& vdi);
void raise_lock_index(std::uint64_t index, DiskLock& lock);
// After a change of the members: drops the connections and unnamed locks of nodes that are gone.
void end_locks_of_absent(State& state, std::uint64_t index);

// --- attachments.cpp

Result perform(State& state, std::uint64_t index, const AddAttachment&);
Result perform(State& state, std::uint64_t index, const RemoveAttachment&);
void remove_attachments_at(State& state, NodeId node);

// --- clock.cpp, groups.cpp, trash.cpp, schedules.cpp

Result perform(State& state, std::uint64_t index, const Tick&);
Result perform(State& state, std::uint64_t index, const EditGroup&);
Result perform(State& state, std::uint64_t index, const SnapshotGroup&);
Result perform(State& state, std::uint64_t index, const PassBarrier&);
Result perform(State& state, std::uint64_t index, const RollbackGroup&);
Result perform(State& state, std::uint64_t index, const CloneGroup&);
Result perform(State& state, std::uint64_t index, const SetTrashRetention&);
Result perform(State& state, std::uint64_t index, const TrashVdi&);
Result perform(State& state, std::uint64_t index, const ReplaceVdi&);
Result perform(State& state, std::uint64_t index, const RestoreFromTrash&);
Result perform(State& state, std::uint64_t index, const PurgeFromTrash&);
Result perform(State& state, std::uint64_t index, const SetSchedule&);
Result perform(State& state, std::uint64_t index, const DeleteSchedule&);
Result perform(State& state, std::uint64_t index, const RunSchedule&);
Result perform(State& state, std::uint64_t index, const FinishBackup&);
// After any command: ends the barriers that wait for no running node.
void lift_barriers(State& state);

// --- perform_snapshots.cpp

Result perform(State& state, std::uint64_t index, const SnapshotVdi&);
Result perform(State& state, std::uint64_t index, const SealVdi&);
Result perform(State& state, std::uint64_t index, const CloneVdi&, const Pool* pool);
Result perform(State& state, std::uint64_t index, const RollbackVdi&);
Result perform(State& state, std::uint64_t index, const RenameVdi&);
Result perform(State& state, std::uint64_t index, const ShrinkVdi&);
Result perform(State& state, std::uint64_t index, const ReleaseVdi&);
Result perform(State& state, std::uint64_t index, const UnshareVdi&);

}  // namespace sd::cluster
