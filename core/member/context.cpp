#include "core/member/context.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/member/copying.hpp"

namespace sd::member_detail {

Context::Context(NodeId self_id, BufferPool& buffers, Disks& objects, const cluster::State& s,
                 const cluster::Placement& p)
    : self(self_id), pool(buffers), store(objects), state(s), placement(p) {}

Context::~Context() = default;

ObjectKey Context::key_of(Oid oid, std::uint8_t strip) const {
  if (strip != 0 || !redundancy(oid).coded()) return {oid, strip};
  const auto strips = store.strips(oid);
  return {oid, strips.empty() ? std::uint8_t{0} : strips.front()};
}

// A first copy looks like a leftover until it ends, and its end may be queued before this removal.
void Context::forget(Oid oid) {
  const cluster::Vdi* vdi = state.find(oid.vid());
  if (!vdi) return;
  const Version created{Version::generation_of(vdi->created_index, 0), 0};
  for (const std::uint8_t strip : store.strips(oid))
    store.remove(now, jobs.insert(Ignored{}), {oid, strip}, out->store,
                 SD_BUG(forget_finished_copy) ? std::nullopt : std::optional(created));
}

void Context::look(const Look& look, ObjectKey key) {
  store.read_chunk(now, jobs.insert(look), key, look.chunk, out->store);
}

std::uint64_t Context::before_start() const {
  std::uint64_t through = state.epochs.front().log_index;
  for (const cluster::EpochRecord& epoch : state.epochs) {
    const auto me = std::ranges::find(epoch.members, self, &cluster::RingMember::id);
    if (me != epoch.members.end() && !state.is_up(self, me->incarnation)) through = epoch.log_index;
  }
  return through;
}

bool Context::ends_drive_loss(const cluster::Placement::Period& clean) const {
  return clean.took_writes(self) && state.is_up(self, clean.incarnation(self)) &&
         clean.record.log_index > *store.missing_since();
}

// A declaration names drives that were reported, so they were missing by then.
bool Context::is_newer_than_lost_drives(Vid vid) const {
  const cluster::Vdi* vdi = state.find(vid);
  const auto reported = state.drives_missed_at.find(self);
  return store.are_declared_lost() && vdi && reported != state.drives_missed_at.end() &&
         vdi->created_index > std::min(reported->second, state.declared_at);
}

// After a restart the node may not know the log index of a loss. But it did not lose a redundant drive while it was
// the only replica, and it knows the last process that had any other lost drive. So this clean period began after all
// losses.
static bool was_clean_alone_since_losses(const Context& context, const cluster::Placement::Period& clean, Oid oid) {
  const std::size_t copies = context.redundancy(oid).size();
  const Incarnation then = clean.incarnation(context.self);
  return copies > 1 && clean.acting(oid, copies) == ActingSet{context.self} && then != cluster::RingMember::assumed &&
         starts_of(then) > starts_of(context.store.missing_alone()) &&
         clean.record.log_index > *context.store.missing_since() && !SD_BUG(restart_renews_drive_loss);
}

bool Context::may_have_lost(Oid oid) const {
  if (!store.missing_since() || is_newer_than_lost_drives(oid.vid())) return false;
  const auto history = placement.of(state, oid.vid()).history(state, oid);
  return history.empty() ||
         !(ends_drive_loss(history.front()) || was_clean_alone_since_losses(*this, history.front(), oid));
}

// A process that has lost a drive knows when. A later one knows that an object was clean before the loss, unless the
// drive may have had the only copy of something: then it needs the recorded date, or else any period counts in which
// the drive's last process ran.
std::uint64_t Context::blind_through(cluster::PoolId of_pool, ObjectRange range, bool stored) const {
  const auto history = placement.of(of_pool).history(state, range);
  if (history.empty()) return 0;
  const bool perhaps_lost = !stored && store.missing_since() && !ends_drive_loss(history.front());
  std::uint64_t through = 0;
  if (perhaps_lost) through = std::max(history.front().record.log_index, *store.missing_since());
  const bool one_front = range.end == range.begin + 1 || state.level < ranges_level;
  for (const cluster::Placement::Period& period : history) {
    const Incarnation then = period.incarnation(self);
    const auto ran = [&](Incarnation last) { return then != 0 && starts_of(then) <= starts_of(last); };
    const bool earlier = then != 0 && !state.is_up(self, then);
    if (ran(store.lost_writes()) || (perhaps_lost && earlier && (!one_front || ran(store.missing_alone()))))
      through = std::max(through, period.record.log_index);
  }
  return through;
}

void Context::tell_owner(std::uint64_t job, const Request& request) {
  const auto active = copying.find(request.oid);
  const auto* vdi = state.find(request.vid);
  if ((active != copying.end() && active->second != job) || !vdi || vdi->owner == 0 || SD_BUG(lost_copy_untold)) return;
  SD_SOMETIMES(true, lost_copy_told);
  Request tell;
  tell.op = Request::Op::lost;
  tell.vid = request.vid;
  tell.generation = state.generation(request.vid);
  tell.oid = request.oid;
  out->requests.emplace_back(vdi->owner, std::move(tell));
}

void Context::tell_left_pending(Oid oid, Version pending) {
  const auto* vdi = state.find(oid.vid());
  if (!vdi || pending.log_index() >= state.generation(oid.vid()) || SD_BUG(left_pending_untold)) return;
  // No owner knows the object of a deleted VDI with this number, and the collector waits for recovery, which can wait
  // for the refused write.
  if (pending.log_index() < vdi->created_index && !copying.contains(oid) && !reserve.is_excluded(oid)) forget(oid);
  Request tell;
  tell.op = Request::Op::lost;
  tell.vid = oid.vid();
  tell.generation = state.generation(oid.vid());
  tell.oid = oid;
  tell.version = pending;
  const cluster::Member* owner = state.member(vdi->owner);
  out->requests.emplace_back(owner && owner->up ? vdi->owner : self, std::move(tell));
}

}  // namespace sd::member_detail
