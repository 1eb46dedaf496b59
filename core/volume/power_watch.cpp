#include "core/volume/power_watch.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"

namespace sd::volume_detail {

namespace {

std::vector<std::pair<NodeId, Incarnation>> storing_members(const cluster::State& state) {
  std::vector<std::pair<NodeId, Incarnation>> storing;
  for (const auto& [id, member] : state.members)
    if (member.takes_writes() && member.vnodes > 0) storing.emplace_back(id, member.incarnation);
  return storing;
}

}  // namespace

void PowerWatch::begin() {
  members_ = storing_members(context_.state);
  fewest_copies_ = copies_among(members_.size());
}

// Of whatever has fewest, while so many members are up.
std::size_t PowerWatch::copies_among(std::size_t members) const {
  const std::size_t of_data = context_.code ? members : context_.data_redundancy.size();
  return std::min({members, of_data, std::size_t{context_.other_redundancy.size()}});
}

bool PowerWatch::on_generation() {
  const auto before = std::exchange(members_, storing_members(context_.state));
  fewest_copies_ = std::min(fewest_copies_, copies_among(before.size()));
  for (const auto& member : before) {
    const bool unflushed = member_set::contains(context_.dirty, member.first) || flushes_.wait_for(member.first);
    if (!unflushed || std::ranges::binary_search(members_, member)) continue;
    ++ends_;
    if (std::ranges::find(away_, member.first, &std::pair<NodeId, Incarnation>::first) == away_.end())
      away_.push_back(member);
  }
  std::erase_if(away_, [&](const std::pair<NodeId, Incarnation>& was) {
    const cluster::Member* now = context_.state.member(was.first);
    if (now && !now->takes_writes()) return false;
    if (!now || !of_one_boot(now->incarnation, was.second)) member_set::add_sorted(ended_, was.first);
    return true;
  });
  return ended_.size() + context_.shortfall.most_lacking() >= fewest_copies_ && !ended_.empty() &&
         !SD_BUG(remember_lost_entries);
}

void PowerWatch::on_flushed(std::uint64_t began) {
  if (began != ends_ || !away_.empty()) return;  // it has passed over those that are away
  ended_.clear();
  fewest_copies_ = copies_among(members_.size());
}

}  // namespace sd::volume_detail
