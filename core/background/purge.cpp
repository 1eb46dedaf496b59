#include "core/background/purge.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"

namespace sd {

// Of too many the lowest numbers are kept: all members must be done with the same disks.
void Purge::find_deleted(const cluster::State& state) {
  std::erase_if(disks_, [&](const auto& entry) {
    const auto* vdi = state.find(entry.first);
    return !vdi || !vdi->deleting || vdi->created_index > as_of_;
  });
  as_of_ = state.applied;
  auto at = state.vdis.lower_bound(next_);
  for (std::size_t looks = 0; at != state.vdis.end() && looks < disks_per_tick; ++at, ++looks)
    if (at->second.deleting) disks_.try_emplace(at->first);
  next_ = at == state.vdis.end() ? 0 : at->first;
  while (disks_.size() > disks_per_tick) disks_.erase(std::prev(disks_.end()));
}

void Purge::tick(const cluster::State& state, const std::function<std::vector<Oid>()>& stored,
                 const std::function<bool(Vid)>& busy, std::vector<peer::ObjectRequest>& out) {
  find_deleted(state);
  std::vector<Vid> to_list;  // ascending
  for (const auto& [vid, disk] : disks_)
    if (!disk.done && disk.left.empty() && disk.under_way == 0 && (!busy(vid) || SD_BUG(purge_once)))
      to_list.push_back(vid);
  if (!to_list.empty())
    for (const Oid oid : stored())
      if (std::ranges::binary_search(to_list, oid.vid())) disks_[oid.vid()].left.push_back(oid);
  for (auto& [vid, disk] : disks_) {
    if (disk.done) continue;
    disk.done = std::ranges::binary_search(to_list, vid) && (disk.left.empty() || SD_BUG(purge_once));
    while (!disk.left.empty() && disk.under_way < at_once) {
      peer::ObjectRequest& request = out.emplace_back();
      request.op = peer::ObjectRequest::Op::remove;
      request.vid = vid;
      request.generation = state.generation(vid);
      request.oid = disk.left.back();
      disk.left.pop_back();
      ++disk.under_way;
    }
  }
}

void Purge::on_removed(Vid vid) {
  if (const auto at = disks_.find(vid); at != disks_.end() && at->second.under_way > 0) --at->second.under_way;
}

bool Purge::done(Vid vid) const {
  const auto at = disks_.find(vid);
  return at != disks_.end() && at->second.done;
}

std::vector<Vid> Purge::done_disks(std::size_t most) const {
  std::vector<Vid> vids;
  for (const auto& [vid, disk] : disks_)
    if (disk.done && vids.size() < most) vids.push_back(vid);
  return vids;
}

}  // namespace sd
