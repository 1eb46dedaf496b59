// The owner's part in snapshots: cuts, group barriers, and reclaiming deleted snapshots.
#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/vdi_jobs/vdi_jobs.hpp"

namespace sd {

// Another shard of this node may lag behind the log, just like another node.
bool VdiJobs::waits_at_barrier(const cluster::Vdi& vdi) const {
  const bool awaits_self = shards_.count() > 1 && !SD_BUG(barrier_skips_shards) && !SD_BUG(group_without_barrier);
  return awaits_self ? state_.barriers.contains(vdi.known_as) : cluster::waits_at_barrier(state_, vdi);
}

// A snapshot is complete when the writes are over that began before it, and durable: until then the disk that goes on
// takes no others, and nobody else sees the snapshot.
bool VdiJobs::held_by_cut(Time now, const IoRequest& request, std::uint64_t first_index, Vid asked_by,
                          const cluster::Vdi& vdi, GatewayEffects& out) {
  if (!state_.barriers.empty() && request.is_change() && !(SD_BUG(trim_passes_barrier) && request.is_trim()) &&
      waits_at_barrier(vdi))
    return true;
  if (vdi.frozen != 0 && !vdi.sealed) {
    // The disk that goes on may read it, but not ask whose its objects are, which writes under way may change.
    const cluster::Vdi* asker = state_.find(asked_by);
    const bool asks_owners = describes_entry(request.kind);
    return !asker || !goes_on_from(*asker, vdi) || (asks_owners && cuts_.holds(vdi.vid, IoRequest::Kind::write));
  }
  // A retried FUA write may be in the snapshot already, so it needs that to be flushed.
  const bool flushes = request.fua && first_index != 0 && first_index < vdi.created_index && request.is_change();
  const auto wait_for = [&](const cluster::Vdi& snapshot) {
    if (const auto* owner = state_.member(snapshot.owner); !owner || !owner->up)
      host_.ask_for_ownership(now, snapshot, out);
    return true;
  };
  if (!state_.unflushed().empty() && (flushes || request.kind == IoRequest::Kind::flush))
    for (const cluster::Vdi* above = state_.find(vdi.parent); above; above = state_.find(above->parent))
      if (above->unflushed && !SD_BUG(flush_skips_absent)) return wait_for(*above);
  const cluster::Vdi* parent = state_.find(vdi.parent);
  if (!parent || parent->sealed) return false;
  if (owns(*parent) && goes_on_from(vdi, *parent))
    return cuts_.holds(parent->vid, flushes ? IoRequest::Kind::flush : request.kind);
  return wait_for(*parent);
}

// Tells the other owners of a group cut that writes which begin here no longer enter it.
void VdiJobs::pass_barriers(bool again, GatewayEffects& out) {
  const std::uint64_t index = cluster::barrier_to_pass(state_, self_);
  if (index == 0 || (index == passed_barrier_ && !again)) return;
  passed_barrier_ = index;
  out.proposals.push_back(cluster::PassBarrier{self_, index});
}

void VdiJobs::forget_cuts() {
  own_cuts_.clear();
  for (const std::set<Vid>* cuts : {&state_.unsealed(), &state_.unflushed()})
    for (const Vid vid : *cuts)
      if (owns(*state_.find(vid))) own_cuts_.push_back(vid);
  cuts_.keep([&](Vid vid) {
    const cluster::Vdi* vdi = state_.find(vid);
    if (!vdi || vdi->created_index > cuts_seen_at_) return false;  // it may only have the same number
    return owns(*vdi) && (state_.unsealed().contains(vid) || state_.unflushed().contains(vid));
  });
  cuts_seen_at_ = state_.applied;
}

void VdiJobs::advance_cuts(Time now, GatewayEffects& out) {
  if (!serving_ || own_cuts_.empty()) return;
  bool released = false;
  const auto advance = [&](Vid vid) {
    if (!state_.unsealed().contains(vid) && !state_.unflushed().contains(vid)) return;  // the log has just moved on
    const cluster::Vdi& vdi = *state_.find(vid);
    // One after the other: what is under way in the one before belongs to this one too.
    const cluster::Vdi* parent = state_.find(vdi.parent);
    if (!owns(vdi) || (parent && !parent->sealed)) return;
    const auto at = volumes_.find(vid);
    const bool changing = at != volumes_.end() && at->second->changing();
    const auto next = cuts_.advance(now, vid, changing);
    released = released || next.released;
    if (next.flush) flush_for(now, {vid, 0, Errand::For::cut}, out);
    if (next.seal && !(next.overdue && vdi.sealed))
      out.proposals.push_back(cluster::SealVdi{vdi.disk(), next.overdue && state_.level >= tagged_level});
  };
  for (const Vid vid : own_cuts_) advance(vid);
  if (released) host_.route_waiting(now, out);
}

// Each call looks at the passes that run, and at some more of the hidden entries.
void VdiJobs::reclaim(Time now, GatewayEffects& out) {
  constexpr std::size_t most_looks = 256;
  std::set<Vid> due = reclaiming_;
  auto at = state_.hidden().lower_bound(next_hidden_);
  for (std::size_t looks = 0; at != state_.hidden().end() && looks < most_looks; ++at, ++looks) due.insert(*at);
  const Vid end = at == state_.hidden().end() ? max_vid + 1 : *at;
  for (auto job = reclaims_.lower_bound(next_hidden_); job != reclaims_.end() && job->first < end; ++job)
    due.insert(job->first);
  next_hidden_ = end > max_vid ? 0 : end;
  for (const Vid vid : due) reclaim(now, vid, out);
}

void VdiJobs::reclaim(Time now, Vid hidden, GatewayEffects& out) {
  const cluster::Vdi* vdi = state_.hidden().contains(hidden) ? state_.find(hidden) : nullptr;
  if (!vdi || !vdi->sealed || !owns(*vdi)) {
    reclaims_.erase(hidden);
    reclaiming_.erase(hidden);
    if (vdi && vdi->owner != 0 && serving_ && shards_.here() == 0) adopt(now, *vdi, out);
    return;
  }
  if (!serving_ || handovers_.contains(hidden)) return;
  // A copy that began before the snapshot was deleted adds blocks, which a pass must not overlook.
  if (const auto at = volumes_.find(hidden); at != volumes_.end() && at->second->copying()) return;
  if (const auto at = reclaims_.find(hidden); at != reclaims_.end() && !at->second.is_of(*vdi)) reclaims_.erase(at);
  Reclaim::Effects next;
  Reclaim& job = reclaims_.try_emplace(hidden, now, *vdi, state_, &pool_, &placement_).first->second;
  if (host_.all_have_passed(now, {hidden, vdi->frozen}, out)) job.tick(now, next);
  if (job.rests())
    reclaiming_.erase(hidden);
  else
    reclaiming_.insert(hidden);
  carry(now, hidden, next, out);
}

void VdiJobs::carry(Time now, Vid hidden, Reclaim::Effects& from, GatewayEffects& out) {
  const cluster::Vdi* vdi = state_.find(hidden);
  if (!vdi || vdi->deleting || !owns(*vdi)) {  // the job would wait for ever for replies, if the entry came back
    reclaims_.erase(hidden);
    reclaiming_.erase(hidden);
    return;
  }
  for (auto& [number, request] : from.requests) {
    if (request.kind == IoRequest::Kind::drop || request.kind == IoRequest::Kind::punch) {
      const std::uint64_t ticket = errands_.insert({hidden, number, Errand::For::reclaim}) | errand_bit;
      host_.volume(now, hidden, out).submit(now, ticket, std::move(request), out.volume);
    } else {
      host_.route_for_reclaim(now, hidden, number, std::move(request), out);
    }
  }
  // Children read through a doubted index, even if it names no object.
  if (from.release && !cluster::loss_of(state_, hidden)) out.proposals.push_back(cluster::ReleaseVdi{vdi->disk()});
}

void VdiJobs::on_reclaim_answer(Time now, Vid hidden, const IoDone& done, GatewayEffects& out) {
  const auto at = reclaims_.find(hidden);
  if (at == reclaims_.end()) return;
  Reclaim::Effects next;
  at->second.on_answer(now, done.ticket, done.status, done.payload, next);
  carry(now, hidden, next, out);
}

bool VdiJobs::reclaimed() const {
  return std::ranges::all_of(reclaiming_, [&](Vid vid) { return reclaims_.at(vid).rests(); });
}

}  // namespace sd
