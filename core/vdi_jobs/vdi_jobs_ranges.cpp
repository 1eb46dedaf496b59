// The owner's part in recovery from ranges_level on: it scans the ranges that the leader names.
#include <algorithm>

#include "core/vdi_jobs/vdi_jobs.hpp"

namespace sd {

namespace {
constexpr std::size_t max_range_scans = 2 * cluster::max_pools;
constexpr std::size_t objects_of_all_scans = 32, objects_of_one_scan = 16;  // being peered at once
constexpr Time range_scan_kept = seconds(5);                                // after the leader has last asked for it
}  // namespace

void VdiJobs::on_scan_request(Time now, NodeId from, const peer::ScanRequest& request, GatewayEffects& out) {
  const Vid vid = vid_at(request.range.begin);
  if (state_.level < ranges_level || request.epoch < state_.epoch()) return;
  auto at = scans_.find(vid);
  if (at != scans_.end() && (at->second.from != from || at->second.request.id != request.id)) {
    end_scan(at);
    at = scans_.end();
  }
  if (at != scans_.end()) {
    const auto volume = volumes_.find(vid);
    if (at->second.begun && volume != volumes_.end())
      out.messages.emplace_back(from, peer::ScanReply{.id = request.id, .found = volume->second->sweep().found});
    at->second.asked_at = now;
  } else if (scans_.size() < max_range_scans) {
    scans_[vid] = {from, request, now};
    drive_scans(now, out);
  }
}

VdiJobs::Scans::iterator VdiJobs::end_scan(Scans::iterator scan) {
  if (const auto volume = volumes_.find(scan->first); volume != volumes_.end()) volume->second->end_scan();
  return scans_.erase(scan);
}

void VdiJobs::drive_scans(Time now, GatewayEffects& out) {
  for (auto at = scans_.begin(); at != scans_.end();) {
    auto& [vid, scan] = *at;
    const cluster::Vdi* vdi = state_.find(vid);
    if (scan.request.epoch < state_.epoch() || now > scan.asked_at + range_scan_kept || handovers_.contains(vid)) {
      at = end_scan(at);
      continue;
    }
    ++at;
    if (!serving_ || scan.request.epoch > state_.epoch() || !vdi || vdi->deleting) continue;
    if (!owns(*vdi)) {
      if (!state_.is_up(vdi->owner))
        host_.ask_for_ownership(now, vdi->predecessor != 0 ? *state_.find(vdi->predecessor) : *vdi, out);
      continue;
    }
    Volume& volume = host_.volume(now, vid, out);
    if (!std::exchange(scan.begun, true) || !volume.scans()) volume.begin_scan(scan.request);
    volume.recover(now, std::clamp<std::size_t>(objects_of_all_scans / scans_.size(), 1, objects_of_one_scan),
                   out.volume);
  }
}

void VdiJobs::report_scans(GatewayEffects& out) {
  for (auto at = scans_.begin(); at != scans_.end();) {
    const auto volume = at->second.begun ? volumes_.find(at->first) : volumes_.end();
    const auto reply = volume != volumes_.end() ? volume->second->scan_result() : std::nullopt;
    if (reply) out.messages.emplace_back(at->second.from, *reply);
    at = reply ? end_scan(at) : std::next(at);
  }
}

// Nobody else would take an idle VDI from an owner that is down, but these have work to do.
void VdiJobs::adopt_unfinished(Time now, GatewayEffects& out) {
  if (!serving_ || state_.level < ranges_level) return;
  for (const std::set<Vid>* unfinished : {&state_.converting(), &state_.unsealed(), &state_.unflushed()})
    for (const Vid vid : *unfinished) adopt(now, *state_.find(vid), out);
}

void VdiJobs::adopt(Time now, const cluster::Vdi& vdi, GatewayEffects& out) {
  if (state_.level >= ranges_level && !state_.is_up(vdi.owner) && cluster::adopter_of(state_, vdi.vid) == self_)
    host_.ask_for_ownership(now, vdi, out);
}

}  // namespace sd
