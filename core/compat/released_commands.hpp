// The positional log commands of format levels 1 to 4. Frozen. Those defined here are now fields of other commands.
#pragma once
#include "core/cluster/commands.hpp"

namespace sd::compat::released_commands {

using namespace cluster;

struct PlainJoin {
  Join join;
  static void fields(auto& c, auto& f) {
    f(c.join);
    f.last(c.join.member.newest, first_level);
  }
  Join current() const { return join; }
};
struct JoinWithLabels {
  Member member;
  LabelOptions labels;
  static void fields(auto& c, auto& f) { f(c.member, c.member.newest, c.labels); }
  Join current() const { return {member, 0, labels}; }
};

template <typename Inner, bool Inner::* Flag>
struct WithFlag {
  Inner command;
  static void fields(auto& c, auto& f) { f(c.command); }
  Inner current() const {
    Inner flagged = command;
    flagged.*Flag = true;
    return flagged;
  }
};
using FormatTree = WithFlag<Format, &Format::tree>;
template <typename Inner>
using UnlessLocked = WithFlag<Inner, &Inner::unless_locked>;

template <typename Inner>
struct InPool {
  std::string pool;
  Inner command;
  static void fields(auto& c, auto& f) {
    f.text(c.pool, max_label);
    f(c.command);
  }
  Inner current() const {
    Inner placed = command;
    placed.pool = pool;
    return placed;
  }
};

template <typename Value, std::optional<Value> VdiProperties::* Property>
struct OneProperty {
  DiskId vdi;
  Value value = {};
  static void fields(auto& c, auto& f) { f(c.vdi, c.value); }
  SetVdi current() const {
    SetVdi set{vdi, {}};
    set.to.*Property = value;
    return set;
  }
};
using ProtectVdi = OneProperty<bool, &VdiProperties::is_protected>;
using PinVdi = OneProperty<NodeId, &VdiProperties::pin>;
using SetIoLimits = OneProperty<IoLimits, &VdiProperties::limits>;
using ChargeVdi = OneProperty<Charge, &VdiProperties::charge>;

// The index is a command's first byte.
using Body =
    OneOf<Format, PlainJoin, Remove, CreateVdi, DeleteVdi, PurgeVdi, ResizeVdi, TakeOwnership, MarkClean, Shutdown,
          SetThrottle, SetGrace, Expel, Drain, GiveUp, SwitchRecovery, Forget, AlterVdi, MoveOn, AlterDefault,
          SnapshotVdi, SealVdi, CloneVdi, RollbackVdi, RenameVdi, ReleaseVdi, ShrinkVdi, LockDisk, UnlockDisk, Secure,
          SetGrant, SetAttribute, SetWeights, LoseDisk, RaiseLevel, FormatTree, AttachHolder, DetachHolder,
          TransferLock, ReadmitHolder, ReserveLock, UnlessLocked<DeleteVdi>, UnlessLocked<RollbackVdi>,
          UnlessLocked<ShrinkVdi>, SetMinCopies, HandOver, PinVdi, Sideline, EndSideline, ReassignShare, EndProbation,
          SwitchSidelining, UnshareVdi, Evacuate, AddAttachment, RemoveAttachment, Tick, EditGroup, SnapshotGroup,
          PassBarrier, RollbackGroup, CloneGroup, SetTrashRetention, TrashVdi, RestoreFromTrash, PurgeFromTrash,
          ProtectVdi, SetSchedule, DeleteSchedule, RunSchedule, FinishBackup, SetMirror, ControlMirror, GreetMirror,
          ReportMirror, BeginTransfer, AdvanceTransfer, ReplaceVdi, JoinWithLabels, SetLabels, SetPool, DeletePool,
          InPool<CreateVdi>, InPool<CloneVdi>, InPool<AlterVdi>, ChargeVdi, SetIoLimits>;

}  // namespace sd::compat::released_commands
