// The part of VdiJobs that drives handovers (core/ownership/handover.hpp).
#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/vdi_jobs/vdi_jobs.hpp"

namespace sd {

// A conversion, a snapshot that is being taken and a reclaim pass send requests of their own, so they finish first.
bool VdiJobs::may_hand_over(const cluster::Vdi& vdi) const {
  const cluster::Vdi* parent = state_.find(vdi.parent);
  if ((vdi.frozen != 0 && !vdi.sealed) || (parent && !parent->sealed)) return false;
  if (const auto at = reclaims_.find(vdi.vid); at != reclaims_.end() && !at->second.rests()) return false;
  return std::ranges::none_of(conversions_, [&](const auto& each) { return each.second->known_as() == vdi.known_as; });
}

bool VdiJobs::hand_over(Time now, Vid vid, NodeId to, Time pause_limit, GatewayEffects& out) {
  const cluster::Vdi* vdi = state_.find(vid);
  if (!serving_ || state_.level < owners_level || !vdi || !owns(*vdi)) return false;
  if (handovers_.size() >= max_handovers || handovers_.contains(vid) || !may_hand_over(*vdi)) return false;
  const cluster::HandOver command{vid, vdi->known_as, state_.generation(vid), to};
  if (!cluster::may_commit(state_, command)) return false;
  handovers_.try_emplace(vid, now, command, ++last_handover_, pause_limit);
  host_.collect(now, out);
  return true;
}

bool VdiJobs::held_by_handover(Vid vid) const {
  const auto at = handovers_.find(vid);
  return at != handovers_.end() && at->second.holds_requests() && !(SD_BUG(serve_after_release) && is_released(vid));
}

bool VdiJobs::is_released(Vid vid) const {
  const auto at = handovers_.find(vid);
  return at != handovers_.end() && at->second.released();
}

Handover::Progress VdiJobs::handover_progress(Time now, const Volume& source, Vid vid) const {
  if (!source.idle()) return {.checking = source.checking()};
  // Below ranges_level, the next owner's recovery scan finishes any repair or commit that is interrupted.
  // From then on it at least finds the copies that wait for space, whose ranges are not clean.
  const bool scan_follows = state_.level < ranges_level
                                ? state_.epochs.size() > 1
                                : !source.is_busy() && !cluster::is_clean(state_, *state_.find(vid));
  const bool finished = source.next_deadline() == never || scan_follows;
  return {.drained = true, .at_rest = finished && !host_.may_outrun_replicas(now, vid)};
}

// True if there may be something to collect.
bool VdiJobs::advance_handovers(Time now, GatewayEffects& out) {
  bool acted = false, aborted = false;
  for (auto at = handovers_.begin(); at != handovers_.end();) {
    const auto current = at++;
    auto& [vid, handover] = *current;
    if (!cluster::may_commit(state_, handover.command())) continue;  // left to end_handovers
    Volume& source = host_.volume(now, vid, out);
    switch (handover.advance(now, handover_progress(now, source, vid))) {
      case Handover::Action::none: continue;
      case Handover::Action::flush: flush_for(now, {vid, handover.number(), Errand::For::handover}, out); break;
      case Handover::Action::propose:
        if (!SD_BUG(serve_after_release)) source.set_serving(now, false, out.volume);
        out.proposals.push_back(handover.command());
        break;
      case Handover::Action::abort:
        out.volume.notices.push_back("VDI " + state_.find(vid)->full_name() +
                                     " was not moved because its requests did not finish in time; the move will be "
                                     "retried");
        handovers_.erase(current);
        aborted = true;
        break;
    }
    acted = true;
  }
  if (aborted) host_.route_waiting(now, out);
  return acted;
}

// Forgets the handovers that the log has applied or made void. Every volume must have seen the state by now.
void VdiJobs::end_handovers(Time now, GatewayEffects& out) {
  std::erase_if(handovers_, [&](const auto& entry) {
    if (cluster::may_commit(state_, entry.second.command())) return false;
    if (const auto kept = volumes_.find(entry.first); kept != volumes_.end())
      kept->second->set_serving(now, serving_, out.volume);
    return true;
  });
}

}  // namespace sd
