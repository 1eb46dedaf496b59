#include "core/cluster/target.hpp"
#include "sim/cluster_log/proposer.hpp"

namespace sd::sim::cluster_log {

using namespace cluster;

constexpr std::uint8_t two_plus_one = Redundancy{2, 1}.policy();

void Proposer::create_vdi() {
  propose(CreateVdi{some_name(), some_size(), static_cast<std::uint8_t>(below(4)),
                    one_in(5) ? two_plus_one : std::uint8_t{0}, some_pool()});
}

void Proposer::use(const Vdi& vdi) {
  const Member& member = any_of(state_.members).second;
  if (!state_.is_up(vdi.owner) || one_in(20))
    return propose(TakeOwnership{vdi.vid, member.id, member.incarnation, vdi.owner_index});
  if (one_in(12)) return propose(HandOver{vdi.vid, vdi.known_as, state_.generation_of(vdi), member.id});
  // Only its mirror writes to a staging VDI.
  const std::uint64_t value = context_.random.next();
  if (vdi.takes_writes() && !is_staging(vdi)) log_.contents.write(state_, vdi, below(vdi.objects()), value);
}

// Each descendant needs an owner, which copies the shared data.
void Proposer::release(const Vdi& hidden) {
  const Member& member = any_of(state_.members).second;
  for (const Vid child : state_.heirs(hidden.vid))
    if (state_.find(child)->owner == 0) return propose(TakeOwnership{child, member.id, member.incarnation, 0});
  if (hidden.sealed) propose(ReleaseVdi{hidden.disk()});
}

void Proposer::do_owners_work() {
  const DiskLookup& lookup = state_.lookup;
  if (!lookup.unsealed.empty()) propose(SealVdi{state_.find(any_of(lookup.unsealed))->disk()});
  if (!lookup.deleting.empty()) propose(PurgeVdi{state_.find(any_of(lookup.deleting))->disk()});
  if (!lookup.hidden.empty()) release(*state_.find(any_of(lookup.hidden)));
  if (const std::uint64_t objects = 1 + below(2); !lookup.converting.empty())
    if (const auto move = log_.contents.move(state_, *state_.find(any_of(lookup.converting)), objects)) propose(*move);
  if (!state_.barriers.empty()) propose(PassBarrier{any_of(state_.members).first, state_.applied});
}

void Proposer::change_layers(const Vdi& vdi) {
  if (vdi.name.starts_with('.')) return;  // no client can name it
  const DiskId target = target_of(state_, vdi);
  const Vdi* snapshot = snapshot_of(vdi);
  switch (below(12)) {
    case 0: return create_vdi();
    case 1: return propose(DeleteVdi{target, one_in(2)});
    case 2: return propose(CloneVdi{snapshot ? snapshot->disk() : target, some_name(), some_pool()});
    case 3: return propose(RenameVdi{target, some_name()});
    case 4: return propose(ResizeVdi{target, some_size()});
    case 5: return propose(ShrinkVdi{target, some_size()});
    case 6:
      return vdi.owner == 0 ? use(vdi)
                            : propose(UnshareVdi{vdi.disk(), vdi.inherited, some_size() - limits::object_size});
    case 7: return propose(SetVdi{snapshot ? snapshot->disk() : target, {.is_protected = one_in(3)}});
    default: break;
  }
  if (!snapshot) return propose(SnapshotVdi{target, some_tag()});
  if (one_in(2)) return propose(RollbackVdi{target, snapshot->disk()});
  propose(DeleteVdi{snapshot->disk()});
}

void Proposer::convert(const Vdi& vdi) {
  if (vdi.name.starts_with('.')) return;
  if (const auto move = log_.contents.move(state_, vdi, 1)) log_.propose(*move, one_in(2));
  const bool cancels = vdi.successor != 0 && one_in(3);
  if (cancels) propose(AlterVdi{.disk = target_of(state_, vdi), .cancel = true});
  if (vdi.successor == 0 || (cancels && one_in(2)))
    return propose(AlterVdi{target_of(state_, vdi), static_cast<std::uint8_t>(below(4)),
                            one_in(4) ? two_plus_one : std::uint8_t{0}, some_pool()});
  if (one_in(6)) propose(HandOver{vdi.vid, vdi.known_as, state_.generation_of(vdi), any_of(state_.members).first});
  use(vdi);
}

void Proposer::change_lock(const Vdi& vdi, const Member& member) {
  const Holders& holders = state_.holders_of(vdi);
  const std::string holder = one_of({"x", "y"}), host = one_of({"m~x", "m~y", "m~z"});
  const std::uint64_t known_as = vdi.known_as;
  switch (below(12)) {
    case 0: return propose(LockDisk{vdi.vid, known_as, {member.id, member.incarnation, 1 + below(2)}});
    case 1: return propose(UnlockDisk{vdi.vid, known_as, vdi.lock.since()});
    case 2: return propose(ReserveLock{vdi.vid, known_as, vdi.lock.index});
    case 3: return propose(TransferLock{vdi.vid, known_as, holder, one_of({"", "x", "y"})});
    case 4: return propose(ReadmitHolder{vdi.vid, known_as, holder});
    case 5: {
      const std::string leaving = holders.registered.empty() ? host : any_of(holders.registered).holder;
      return propose(UnregisterHolder{target_of(state_, vdi), leaving, state_.applied});
    }
    case 6:
    case 7: {
      const RegisterHolder add{target_of(state_, vdi), {host, one_of({"", "g", "g"})}, state_.applied};
      if (one_in(2)) log_.propose(add, true);  // an attempt that has timed out
      return propose(add);
    }
    default: break;
  }
  if (!holders.connections.empty() && one_in(2))
    return propose(
        DetachHolder{vdi.vid, known_as, any_of(holders.connections), static_cast<DetachHolder::How>(below(3))});
  propose(AttachHolder{vdi.vid,
                       known_as,
                       holders.registered.empty() ? holder : host,
                       {member.id, member.incarnation, below(4)},
                       vdi.lock.index});
}

// Grants, attributes, pins, attachments and keepers.
void Proposer::change_notes(const Vdi& vdi, const Member& member) {
  if (vdi.name.starts_with('.')) return;
  const DiskId target = target_of(state_, vdi);
  const std::uint64_t known_as = vdi.known_as, seen = keeper_of(state_, known_as).changed_at;
  const std::vector<Attachment>& attachments = attachments_of(state_, known_as);
  switch (below(10)) {
    case 0: return propose(SetGrant{target, {one_of({"", "x", "y"}), access::Use::none}});
    case 1: return propose(SetAttribute{target, some_tag(), "value", one_in(4)});
    case 2: return propose(SetVdi{target, {.pin = one_in(3) ? 0 : member.id, .durable_writes = one_in(2)}});
    case 3: return propose(SetMinCopies{target, static_cast<std::uint8_t>(below(4))});
    case 4:
      return propose(AddAttachment{vdi.vid, known_as, {member.id, some_name(), one_of({"", "x", "y"}), "serial"}});
    case 5: return attachments.empty() ? void() : propose(RemoveAttachment{known_as, any_of(attachments).id});
    case 6: return propose(ReleaseKeeper{known_as, seen});
    case 7: return one_in(2) ? propose(RecallKeeper{known_as, seen}) : propose(EvictKeeper{known_as, seen});
    default: return propose(KeepWrites{known_as, seen, member.id, member.incarnation});
  }
}

void Proposer::note_loss(const Vdi& vdi) {
  const Vdi& entry = vdi.parent != 0 && one_in(2) ? *state_.find(vdi.parent) : vdi;
  LossRanges ranges;
  (one_in(2) ? ranges.older : one_in(2) ? ranges.lost : ranges.damaged).add(below(entry.objects()));
  if (!loss_of(state_, entry.vid)) return propose(NoteLoss{entry.disk(), ranges, one_in(2)});
  if (one_in(4)) return propose(AcknowledgeLoss{vdi.disk()});
  propose(ReviseLoss{entry.disk(), state_.applied, one_in(3) ? ranges : LossRanges{}, {}, true, one_in(2)});
}

}  // namespace sd::sim::cluster_log
