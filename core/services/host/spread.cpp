#include "core/services/host/spread.hpp"

#include <algorithm>
#include <utility>

namespace sd::services {

void Spread::on_report(Time now, const std::string& node, Held held) {
  if (nodes_.size() >= max_nodes && !nodes_.contains(node)) return;
  Node& known = nodes_.try_emplace(node, Node{now, now, 0, {}}).first->second;
  known.heard = now;
  known.held = std::move(held);
}

std::vector<Assignment> Spread::plan(Time now, CatalogId catalogs) {
  std::erase_if(nodes_, [&](const auto& node) { return now > node.second.heard + report_timeout; });
  entries_.resize(catalogs);
  for (CatalogId catalog = 0; catalog < catalogs; ++catalog) follow_holder(now, catalog);
  for (Entry& entry : entries_)
    if (entry.assignment.node.empty()) entry = {{least_loaded(now), {}}, now + take_timeout, false};
  balance(now);
  std::vector<Assignment> assignments(catalogs);
  std::ranges::transform(entries_, assignments.begin(), &Entry::assignment);
  return assignments;
}

// Leaves the entry without a node if it needs a new one.
void Spread::follow_holder(Time now, CatalogId catalog) {
  Entry& entry = entries_[catalog];
  std::string& assigned = entry.assignment.node;
  Holder& holder = entry.assignment.holder = {};
  // A former holder claims the catalog until it notices its loss, so the assigned node's claim wins.
  for (const auto& [address, node] : nodes_)
    if (const auto at = node.held.find(catalog);
        at != node.held.end() && (holder.address.empty() || address == assigned))
      holder = {address, at->second};
  const auto node = nodes_.find(assigned);
  if (!holder.address.empty()) {
    entry.moving = entry.moving && node != nodes_.end() && holder.address != assigned;
    if (!entry.moving) assigned = holder.address;
    entry.take_by = now + take_timeout;
  } else if (node == nodes_.end()) {
    assigned.clear();
  } else if (now > entry.take_by) {
    node->second.penalised_until = now + penalty_time;
    assigned.clear();
  }
}

std::size_t Spread::load(const std::string& node) const {
  return static_cast<std::size_t>(
      std::ranges::count_if(entries_, [&](const Entry& entry) { return entry.assignment.node == node; }));
}

std::string Spread::least_loaded(Time now) const {
  const auto best = std::ranges::min_element(nodes_, {}, [&](const auto& node) {
    return std::pair(std::max(node.second.penalised_until, now), load(node.first));
  });
  return best == nodes_.end() ? std::string() : best->first;
}

void Spread::balance(Time now) {
  const auto target = nodes_.find(least_loaded(now));
  if (target == nodes_.end() || now < std::max(target->second.since + settle_time, target->second.penalised_until))
    return;
  for (std::size_t catalog = entries_.size(); catalog-- > 1;) {
    Entry& entry = entries_[catalog];
    if (load(entry.assignment.node) < load(target->first) + 2) continue;
    entry.assignment.node = target->first;
    entry.take_by = now + take_timeout;
    entry.moving = true;
    return;
  }
}

// In turn, not by count: buckets that are created together tend to be busy together.
CatalogId Spread::place(std::span<const std::uint64_t> counts) {
  const auto size = static_cast<CatalogId>(counts.size());
  const auto emptiest = static_cast<CatalogId>(std::ranges::min_element(counts) - counts.begin());
  if (counts[emptiest] == 0) return last_placed_ = emptiest;
  if (size < std::min<std::size_t>(nodes_.size(), max_catalogs)) return last_placed_ = size;
  return last_placed_ = last_placed_ < size ? (last_placed_ + 1) % size : emptiest;
}

}  // namespace sd::services
