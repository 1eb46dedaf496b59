// The life of the gateway's volumes. One is made for the first request or job of its VDI, gets ticks only while it has
// work, and from ranges_level on ends when nobody has used it for a while.
#include <algorithm>

#include "core/base/erase_some.hpp"
#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/gateway/gateway.hpp"

namespace sd {

namespace {
constexpr std::size_t volumes_looked_at_once = 256;
}  // namespace

Volume& Gateway::volume(Time now, Vid vid, GatewayEffects& out) {
  auto& slot = volumes_[vid];
  if (slot) return *slot;
  VolumePast past{.generation_since = now, .last_op_use = last_op_use_};
  if (state_.level >= ranges_level && state_.find(vid)->owner_index <= state_.epochs.back().log_index)
    past.generation_since = std::min(now, epoch_seen_at_);
  if (const auto ended = ended_volumes_.extract(vid); ended && !SD_BUG(forget_rounds)) past.ended = ended.mapped();
  slot = std::make_unique<Volume>(now, self_, vid, pool_, state_, placement_, limits_, cache_, past);
  volume_numbers_[vid] = ++last_volume_;
  slot->set_serving(now, serving_, out.volume);
  return *slot;
}

Gateway::Volumes::iterator Gateway::end_volume(Volumes::iterator at) {
  const auto& [vid, volume] = *at;
  const cluster::Vdi* vdi = state_.find(vid);
  const EndedVolume ended = volume->ended();
  if (vdi && !vdi->deleting && vdi->owner == self_) {
    if (ended.round > 0 || !ended.flushed) ended_volumes_[vid] = ended;
    if (!volume->usable() && state_.level >= keepers_level &&
        cluster::current_period(state_, vdi->pool) <= ended.generation && !SD_BUG(alarm_forgets_trimmed))
      jobs_.scan_again(vid);
  }
  last_op_use_ = std::max(last_op_use_, volume->last_op_use());
  volume_numbers_.erase(vid);
  std::erase(awake_, volume.get());
  return volumes_.erase(at);
}

void Gateway::end_unusable_volumes() {
  erase_some_if(ended_volumes_, next_checked_.ended_volume, [&](const auto& each) {
    const cluster::Vdi* vdi = state_.find(each.first);
    return !vdi || vdi->owner != self_ ||
           (each.second.flushed && each.second.generation != state_.generation(vdi->vid));
  });
  for (auto at = volumes_.begin(); at != volumes_.end();) at = at->second->usable() ? std::next(at) : end_volume(at);
}

void Gateway::end_idle_volumes(Time now, const std::function<bool(Vid)>& attached, GatewayEffects& out) {
  if (state_.level < ranges_level || !serving_ || SD_BUG(keep_idle_volumes)) return;
  auto at = volumes_.lower_bound(next_idle_look_);
  for (std::size_t looks = 0; at != volumes_.end() && looks < volumes_looked_at_once; ++looks) {
    Volume& volume = *at->second;
    const Time idle = now - std::min(now, volume.used_at());
    const bool unused = idle >= limits_.attached_volume_lives ||
                        (idle >= limits_.idle_volume_lives && volume.cache_hits().read == 0 && !attached(at->first));
    const bool ends = unused && !jobs_.needs_volume(at->first) && volume.prepare_to_end(now, out.volume);
    SD_SOMETIMES(ends, idle_volume_ends);
    at = ends ? end_volume(at) : std::next(at);
  }
  next_idle_look_ = at == volumes_.end() ? 0 : at->first;
  collect(now, out);
}

void Gateway::note_woken(VolumeEffects& from) {
  for (const Vid vid : from.woken)
    if (const auto at = volumes_.find(vid); at != volumes_.end()) awake_.push_back(at->second.get());
  from.woken.clear();
}

void Gateway::tick_volumes(Time now, GatewayEffects& out) {
  note_woken(out.volume);
  std::erase_if(awake_, [&](Volume* volume) { return !volume->tick(now, out.volume); });
}

}  // namespace sd
