#include "core/member/reserve.hpp"

#include <algorithm>
#include <utility>

#include "core/base/sim_bug.hpp"

namespace sd::member_detail {

static bool is_clean_object(const cluster::State& state, Oid oid) {
  const cluster::Vdi* vdi = state.find(oid.vid());
  return vdi && cluster::is_clean(state, vdi->pool, ObjectRange::of(oid));
}

// A bounded part of the table at each call.
bool Reserve::misses_clean_object(const cluster::State& state, bool in_clean_pool) {
  constexpr std::size_t most_looks = 1024;
  auto at = missing_.lower_bound(next_look_);
  for (std::size_t looks = 0; at != missing_.end() && looks < most_looks; ++at, ++looks)
    if (is_clean_object(state, at->first) &&
        (!in_clean_pool || cluster::is_clean(state, state.find(at->first.vid())->pool)))
      return true;
  next_look_ = at == missing_.end() ? Oid{} : at->first;
  return false;
}

void Reserve::on_excluded(const peer::ObjectRequest& request) {
  Exclusion& known = missing_[request.oid];
  if (known.generation != request.generation) known = {request.generation, {}};
  known.version = std::max(known.version, request.version);
}

// The objects of one VDI and type are adjacent.
Reserve::Table::const_iterator Reserve::next_vdi(Table::const_iterator at) const {
  return missing_.upper_bound(Oid{at->first.value | UINT32_MAX});
}

void Reserve::follow(const cluster::State& state) {
  const std::uint64_t index = state.epochs.empty() ? 0 : state.epochs.back().log_index;
  // No scan would find again those of a pool that the epoch does not concern.
  if (std::exchange(epoch_index_, index) != index)
    std::erase_if(missing_, [&](const auto& each) { return !is_clean_object(state, each.first); });
  for (auto at = missing_.cbegin(); at != missing_.cend();) {
    const cluster::Vdi* vdi = state.find(at->first.vid());
    at = vdi && !vdi->deleting ? next_vdi(at) : missing_.erase(at, next_vdi(at));
  }
}

bool Reserve::is_excluded(Oid oid) const {
  const auto at = missing_.find(oid);
  return at != missing_.end() && at->second.generation != 0;
}

bool Reserve::fences(const peer::ObjectRequest& request) const {
  const auto at = missing_.find(request.oid);
  return at != missing_.end() && at->second.generation == request.generation && request.version <= at->second.version &&
         !SD_BUG(late_pull_completes);
}

bool Reserve::fences_removal(const peer::ObjectRequest& request) const {
  const auto at = missing_.find(request.oid);
  return request.asker != peer::Asker::collector && at != missing_.end() &&
         at->second.generation == request.generation && request.previous <= at->second.version &&
         !SD_BUG(late_removal_takes_marker);
}

std::vector<Vid> Reserve::vdis(std::size_t most) const {
  std::vector<Vid> vids;
  for (auto at = missing_.cbegin(); at != missing_.cend() && vids.size() < most; at = next_vdi(at))
    if (std::ranges::find(vids, at->first.vid()) == vids.end()) vids.push_back(at->first.vid());
  return vids;
}

}  // namespace sd::member_detail
