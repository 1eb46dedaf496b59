#include "core/background/purge.hpp"

#include <algorithm>
#include <ranges>

#include "core/base/sim_bug.hpp"

namespace sd {

static constexpr std::size_t most_removals_per_tick = 4096;

// Of too many the lowest numbers are kept: all members must be done with the same disks.
void Purge::find_deleted(const cluster::State& state) {
  std::erase_if(disks_, [&](const auto& entry) {
    const auto* vdi = state.find(entry.first);
    return !vdi || !vdi->deleting || vdi->created_index > as_of_;
  });
  as_of_ = state.applied;
  for (const Vid vid : state.lookup.deleting | std::views::take(disks_per_tick)) disks_.try_emplace(vid);
  while (disks_.size() > disks_per_tick) disks_.erase(std::prev(disks_.end()));
}

// The objects of one VDI and type are adjacent.
static std::vector<Oid> objects_of(Vid vid, Oid from, std::size_t most, const Purge::Stored& stored) {
  std::vector<Oid> found;
  for (const std::uint64_t type : {std::uint64_t{0}, Oid::ledger_bit, Oid::index_bit, Oid::index_bit | Oid::ledger_bit,
                                   Oid::attribute_bit, Oid::vmstate_bit, Oid::inode_bit}) {
    const Oid first{type | Oid::data(vid, 0).value}, last{first.value + UINT32_MAX};
    if (last < from) continue;
    const std::vector<Oid> next = stored(std::max(first, from), 1);
    if (next.empty()) break;
    if (next.front() > last) continue;
    for (const Oid oid : stored(next.front(), most - found.size()))
      if (oid <= last) found.push_back(oid);
    if (found.size() == most) break;
  }
  return found;
}

// A disk is done when a pass from its first object finds none.
void Purge::tick(const cluster::State& state, const Stored& stored, const std::function<bool(Vid)>& busy,
                 std::vector<peer::ObjectRequest>& out) {
  find_deleted(state);
  for (auto& [vid, disk] : disks_) {
    if (disk.done || disk.under_way == at_once || out.size() >= most_removals_per_tick) continue;
    const bool begins = !disk.next;
    if (begins && (disk.under_way > 0 || (busy(vid) && !SD_BUG(purge_once)))) continue;
    const std::size_t room = at_once - disk.under_way;
    const std::vector<Oid> objects = objects_of(vid, disk.next.value_or(Oid{}), room, stored);
    disk.next = objects.size() == room ? std::optional(Oid{objects.back().value + 1}) : std::nullopt;
    disk.done = (begins && objects.empty()) || (SD_BUG(purge_once) && !disk.next);
    for (const Oid oid : objects) {
      peer::ObjectRequest& request = out.emplace_back();
      request.op = peer::ObjectRequest::Op::remove;
      request.vid = vid;
      request.generation = state.generation(vid);
      request.oid = oid;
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
