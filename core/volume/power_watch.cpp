#include "core/volume/power_watch.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/cluster/min_copies.hpp"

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
  fewest_copies_ = copies_in_generation_ = fewest_copies_now();
}

// Of the worst-placed object that can be written in the current epoch.
std::size_t PowerWatch::fewest_copies_now() const {
  if (context_.placement.empty()) return 1;
  const Redundancy fewest = context_.code ? context_.other_redundancy : context_.data_redundancy;
  return std::max<std::size_t>(cluster::fewest_writers(context_.placement.current().record, fewest.size()), 1);
}

bool PowerWatch::on_generation() {
  const auto before = std::exchange(members_, storing_members(context_.state));
  fewest_copies_ = std::min(fewest_copies_, std::exchange(copies_in_generation_, fewest_copies_now()));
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
  fewest_copies_ = copies_in_generation_;
}

}  // namespace sd::volume_detail
