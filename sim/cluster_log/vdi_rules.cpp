#include <algorithm>

#include "core/cluster/quota.hpp"
#include "core/cluster/target.hpp"
#include "sim/cluster_log/rules.hpp"

namespace sd::sim::cluster_log {
namespace vdi_rules {

using namespace cluster;

std::string check_entries(const Step& step) {
  for (const auto& [vid, was] : step.before.vdis) {
    const Vdi* is = step.after.find(vid);
    if (!is && !was.deleting) return was.full_name() + " is forgotten before its objects are removed";
    if (!is || was.deleting) continue;
    if (was.is_protected && !step.after.known(was.known_as) && !step.after.find(was.full_name()))
      return was.full_name() + " is deleted although it is protected";
    const std::uint64_t generation = step.before.generation(vid);
    if (step.after.generation(vid) < generation + (is->owner != was.owner ? 1 : 0))
      return "the generation of " + was.full_name() + " does not fence its earlier owner";
    if (is->owner != was.owner && step.before.is_up(was.owner) && !step.command.is<HandOver, Evacuate>())
      return was.full_name() + " is taken from an owner that is up";
    if (was.owner != 0 && !is->deleting &&
        (was.copies != is->copies || was.policy != is->policy || was.pool != is->pool))
      return "the objects of " + was.full_name() + " get other nodes without a conversion";
  }
  return "";
}

// No table grows with VDIs that are gone.
std::string check_notes(const Step& step) {
  const State& state = step.after;
  const auto has_orphan = [&](const auto& table) {
    return std::ranges::any_of(table, [&](const auto& each) { return !state.known(each.first); });
  };
  const auto is_orphan = [&](const auto& each) { return !state.known(each.first.known_as); };
  if (has_orphan(state.grants) || has_orphan(state.io_limits) || std::ranges::any_of(state.attributes, is_orphan))
    return "settings outlive their VDI";
  if (has_orphan(state.holders) || has_orphan(state.attachments)) return "holders outlive their VDI";
  return has_orphan(state.pins) || has_orphan(state.keepers) || has_orphan(state.barriers)
             ? "a pin, keeper or barrier outlives its VDI"
             : "";
}

// Writes that await their replay are replayed by their keeper, or recorded as lost.
std::string check_keepers(const Step& step) {
  for (const auto& [identity, was] : step.before.keepers) {
    const Keeper& is = keeper_of(step.after, identity);
    if (was.replay_due && step.after.known(identity) && (is.since != was.since || is.node != was.node) &&
        is.lost_through < was.since)
      return "a keeper's term ends, and nobody learns that its writes may be lost";
  }
  return "";
}

std::string check_quotas(const Step& step) {
  if (step.after.level < operations_level && step.command.is<ControlMirror>()) return "";  // a failback ignores them
  for (const auto& [id, pool] : step.after.pools)
    if (pool.quota != 0 && provisioned_in(step.after, id) > std::max(pool.quota, provisioned_in(step.before, id)))
      return "pool " + pool.name + " grows beyond its quota";
  return "";
}

// An entry's loss applies to every VDI and snapshot that reads from it.
std::string check_losses(const Step& step) {
  const auto* revise = step.accepted<ReviseLoss>();
  if (step.after.losses.empty() && !revise) return "";
  for (const auto& [identity, vid] : step.after.lookup.known) {
    const Vdi& vdi = *step.after.find(vid);
    for (const Vdi* entry = &vdi; entry; entry = step.after.find(entry->parent)) {
      if (revise && revise->changed && entry->vid == revise->disk.vid &&
          contents_revision(step.after, vdi) < step.after.applied)
        return "the contents of " + vdi.full_name() + " change without a new revision";
      const LossRecord* record = loss_of(step.after, entry->vid);
      if (!record || record->ranges.older.empty()) continue;
      if (!doubt_objection(step.after, vdi) || (vdi.successor != 0 && !loss_holds_conversion(step.after, vdi)))
        return vdi.full_name() + " may be copied although it may have older data";
    }
  }
  return "";
}

}  // namespace vdi_rules

std::uint64_t provisioned_in(const cluster::State& state, cluster::PoolId pool) {
  using namespace cluster;
  std::uint64_t sum = 0;
  for (const auto& [name, vid] : state.live_disks()) {
    const Vdi& vdi = *state.find(vid);
    if (vdi.pool == pool || (vdi.successor != 0 && state.find(vdi.successor)->pool == pool))
      sum += counted_bytes(vdi, name);
  }
  return sum;
}

std::string check_vdis(const Step& step) {
  using namespace vdi_rules;
  for (const auto rule : {check_entries, check_notes, check_keepers, check_quotas, check_losses})
    if (std::string wrong = rule(step); !wrong.empty()) return wrong;
  return "";
}

std::string LockRules::check(const Step& step) {
  using namespace cluster;
  for (const auto& [name, vid] : step.before.live_disks()) {
    const Vdi &was = *step.before.find(vid), *is = step.after.known(was.known_as);
    if (!is) continue;
    const Holders &had = step.before.holders_of(was), &has = step.after.holders_of(*is);
    const bool is_same = was.lock.same_holder(is->lock) && had.current == has.current;
    if ((!is_same || had.connections != has.connections || had.registered.size() > has.registered.size()) &&
        is->lock.index <= was.lock.index)
      return "the holders of " + name + " change, and their writes in flight are not fenced";
    if (!is_same && was.lock.held() && !was.lock.reserved && step.command.is<LockDisk, AttachHolder, RegisterHolder>())
      return "the lock of " + name + " is taken from its holder";
    if (!had.current.empty() && !is_same && step.command.is<UnlockDisk, TransferLock>())
      if (!needs_registration(had.current)) fenced_.emplace(was.known_as, had.current);
  }
  return check_commands(step);
}

std::string LockRules::check_commands(const Step& step) {
  using namespace cluster;
  if (const auto* readmit = step.accepted<ReadmitHolder>()) fenced_.erase({readmit->known_as, readmit->holder});
  if (const auto* transfer = step.accepted<TransferLock>()) fenced_.erase({transfer->known_as, transfer->to});
  if (const auto* attach = step.accepted<AttachHolder>();
      attach && fenced_.contains({attach->known_as, attach->holder}))
    return "a holder that has lost its lock attaches again";
  if (const auto* remove = step.accepted<UnregisterHolder>())
    unregistered_at_[{find_target(step.before, remove->vdi)->known_as, remove->holder}] = step.after.applied;
  if (const auto* add = step.accepted<RegisterHolder>()) {
    const Vdi& vdi = *find_target(step.before, add->vdi);
    if (!step.before.holders_of(vdi).registration(add->registration.holder) &&
        unregistered_at_[{vdi.known_as, add->registration.holder}] > step.proposed_at)
      return "a late registration undoes its removal";
  }
  return "";
}

}  // namespace sd::sim::cluster_log
