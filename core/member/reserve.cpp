#include "core/member/reserve.hpp"

#include <algorithm>
#include <utility>

#include "core/base/sim_bug.hpp"

namespace sd::member_detail {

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
  if (std::exchange(epoch_index_, index) != index) missing_.clear();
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

std::vector<Vid> Reserve::vdis(std::size_t most) const {
  std::vector<Vid> vids;
  for (auto at = missing_.cbegin(); at != missing_.cend() && vids.size() < most; at = next_vdi(at))
    if (std::ranges::find(vids, at->first.vid()) == vids.end()) vids.push_back(at->first.vid());
  return vids;
}

}  // namespace sd::member_detail
