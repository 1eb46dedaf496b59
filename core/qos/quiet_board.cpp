#include "core/qos/quiet_board.hpp"

#include <algorithm>

namespace sd::qos {

namespace {
constexpr Time quiet_report_interval = seconds(1), quiet_report_lifetime = seconds(3);
}  // namespace

void QuietBoard::tick(Time now, const ByPool& own, Effects& out) {
  publish(now, own, out);
  std::erase_if(reports_, [&](const auto& entry) { return now >= entry.second.expires; });
  quietest_.clear();
  for (const auto& [pool, entry] : own) rank(entry);
  for (const auto& [sender, report] : reports_)
    if (sender != Sender(self_, shard_))
      for (const Entry& entry : report.content.vdis) rank(entry);
}

void QuietBoard::publish(Time now, const ByPool& own, Effects& out) {
  const bool no_news = std::ranges::equal(own, published_, [](const auto& current, const auto& told) {
    return current.first == told.first && 2 * current.second.load > told.second.load;
  });
  if (no_news && (own.empty() || now < publish_at_)) return;
  published_ = own;
  publish_at_ = now + quiet_report_interval;
  peer::QuietVdis report;
  report.shard = shard_;
  for (const auto& [pool, entry] : own) report.vdis.push_back(entry);
  for (const auto& [id, member] : state_.members)
    if (id == self_ || (state_.level >= pools_level && member.up && !member.witness))
      out.messages.emplace_back(id, report);
}

bool QuietBoard::on_report(Time now, NodeId from, const peer::QuietVdis& report) {
  const Sender sender(from, report.shard);
  if (report.vdis.empty() || !state_.member(from)) {
    reports_.erase(sender);
    return false;
  }
  reports_[sender] = {report, now + quiet_report_lifetime};
  return reports_.begin()->first == sender;
}

void QuietBoard::rank(const Entry& entry) {
  if (entry.load == 0) return;
  auto& [first, second] = quietest_[entry.pool];
  const bool another = entry.known_as != first.known_as;
  if (first.load == 0 || entry.load < first.load) {
    if (another) second = first;
    first = entry;
  } else if (another && (second.load == 0 || entry.load < second.load)) {
    second = entry;
  }
}

std::uint32_t QuietBoard::quietest_beside(std::uint32_t pool, std::uint64_t known_as) const {
  const auto found = quietest_.find(pool);
  return found == quietest_.end() ? 0 : found->second[found->second[0].known_as == known_as ? 1 : 0].load;
}

}  // namespace sd::qos
