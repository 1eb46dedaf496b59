// The owner's recovery scans, and its part in removing trimmed objects (core/volume/removals.hpp).
#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/vdi_jobs/vdi_jobs.hpp"

namespace sd {

namespace {
// The node that should adopt a VDI may be of an older release, or unable to reach the leader.
constexpr Time adopt_leftovers_after = seconds(3);
constexpr std::size_t handovers_looked_at_once = 1024;
}  // namespace

// The first node on the ring that takes part in writes. This spreads VDIs over the storing nodes.
bool VdiJobs::is_adopter(Vid vid) const {
  return cluster::first_reader(placement_.of(state_, vid).acting(Oid::inode(vid), limits::max_copies), 0) == self_;
}

bool VdiJobs::recover(Time now, std::size_t budget, bool adopt, GatewayEffects& out) {
  if (!serving_) return false;
  if (std::exchange(recovered_epoch_, state_.epoch()) != state_.epoch()) recovering_since_ = now;
  const bool adopts_all = adopt && (now - recovering_since_ >= adopt_leftovers_after || SD_BUG(adopt_at_leader));
  bool complete = true;
  for (const auto& [vid, vdi] : state_.vdis) {
    // Never owned: never written. But what it shares has to move if it gets another redundancy.
    if (vdi.deleting || (vdi.owner == 0 && vdi.successor == 0)) continue;
    const auto* owner = state_.member(vdi.owner);
    if (owns(vdi)) {
      Volume& v = host_.volume(now, vid, out);
      v.recover(now, budget, out.volume);
      if (!v.recovered()) complete = false;
    } else if (vdi.predecessor == 0 && (!owner || !owner->up)) {
      if (adopts_all || (is_adopter(vid) && !SD_BUG(adopt_at_leader))) host_.ask_for_ownership(now, vdi, out);
    }
  }
  host_.collect(now, out);
  return complete;
}

// Only the last owner knew which objects it had trimmed. A scan finds them, as it does after a failure.
bool VdiJobs::needs_scan_after_handover(const cluster::Vdi& vdi) const {
  if (!owns(vdi) || vdi.deleting ||
      vdi.handed_over < std::max(vdi.owner_index, cluster::current_period(state_, vdi.pool)))
    return false;
  const auto known = volumes_.find(vdi.vid);
  return known == volumes_.end() || !known->second->recovered();
}

// One VDI at a time, in the order in which they came.
void VdiJobs::scan_after_handovers(Time now, std::size_t budget, GatewayEffects& out) {
  const auto& handovers = state_.lookup.handovers;
  auto at = handovers.lower_bound(next_handed_over_);
  for (std::size_t looks = 0; at != handovers.end() && looks < handovers_looked_at_once; ++at, ++looks) {
    const cluster::Vdi& vdi = *state_.find(at->second);
    if (vdi.owner == self_ && vdi.handed_over >= vdi.owner_index && shards_.awaits_assignment(vdi)) return;
    if (needs_scan_after_handover(vdi)) {
      if (cluster::is_clean(state_, vdi) && !scans_.contains(vdi.vid))
        host_.volume(now, vdi.vid, out).recover(now, budget, out.volume);
      return;
    }
    next_handed_over_ = {at->first, at->second + 1};
  }
}

// One VDI at a time.
void VdiJobs::scan_after_reloads(Time now, std::size_t budget, GatewayEffects& out) {
  for (; !to_scan_again_.empty(); to_scan_again_.erase(to_scan_again_.begin())) {
    const cluster::Vdi* vdi = state_.find(*to_scan_again_.begin());
    if (!vdi || !owns(*vdi) || vdi->deleting) continue;
    if (!cluster::is_clean(state_, *vdi) || scans_.contains(vdi->vid) || handovers_.contains(vdi->vid)) return;
    if (Volume& volume = host_.volume(now, vdi->vid, out); !volume.recovered())
      return volume.recover(now, budget, out.volume);
  }
}

void VdiJobs::tidy(Time now, std::size_t budget, GatewayEffects& out) {
  scan_after_handovers(now, budget, out);
  scan_after_reloads(now, budget, out);
  for (Volume* volume : awake_) {
    if (!volume->is_clean()) continue;
    volume->renew_baseline(now, budget, out.volume);
    volume->remove_trimmed(now, out.volume);
  }
  host_.collect(now, out);
}

bool VdiJobs::has_trimmed() const {
  return std::ranges::any_of(awake_, &Volume::has_trimmed) || !to_scan_again_.empty() ||
         state_.lookup.handovers.lower_bound(next_handed_over_) != state_.lookup.handovers.end();
}

}  // namespace sd
