#include "proptests/services/history.hpp"

#include <algorithm>

namespace sd::servicesim {

std::size_t History::begin_write(Time begin, Value value) {
  operations_.push_back({{begin, never}, value, true});
  return operations_.size() - 1;
}

std::set<History::Value> History::values_since(Time time) const {
  Time replaced = 0;
  for (const Operation& one : operations_)
    if (one.writes && one.when.end < time) replaced = std::max(replaced, one.when.begin);
  std::set<Value> values;
  for (const Operation& one : operations_)
    if (one.writes && one.value != 0 && one.when.begin != never && one.when.end >= replaced) values.insert(one.value);
  return values;
}

bool History::linearizable() const {
  std::set<State> seen;
  return search({std::string(operations_.size(), '\0'), 0}, seen);
}

// An operation may come next if it began before every remaining one ended.
bool History::search(State state, std::set<State>& seen) const {
  if (!seen.insert(state).second) return false;
  Time horizon = never;
  for (std::size_t i = 0; i < operations_.size(); ++i)
    if (!state.first[i]) horizon = std::min(horizon, operations_[i].when.end);
  if (horizon == never) return true;
  const auto place = [&](std::size_t i) {
    State next{state.first, operations_[i].value};
    next.first[i] = 1;
    return search(std::move(next), seen);
  };
  std::vector<std::size_t> writes;
  std::set<Value> wanted;
  for (std::size_t i = 0; i < operations_.size(); ++i) {
    const Operation& one = operations_[i];
    if (state.first[i] || one.when.begin > horizon) continue;
    if (one.writes)
      writes.push_back(i);
    else if (one.value == state.second)
      return place(i);  // delaying such a read cannot help
    else
      wanted.insert(one.value);
  }
  // An unconfirmed write matters only directly before a read of its value, and any one of that value will do.
  return std::ranges::any_of(writes, [&](std::size_t i) {
    return (operations_[i].when.end != never || wanted.erase(operations_[i].value) > 0) && place(i);
  });
}

std::string History::text() const {
  std::vector<Operation> sorted = operations_;
  std::ranges::stable_sort(sorted, {}, [](const Operation& one) { return one.when.begin; });
  std::string lines;
  for (const auto& [when, value, writes] : sorted)
    if (when.begin != never)
      lines += fmt::format("\n  {} to {}: {} {}", time_text(when.begin), time_text(when.end), writes ? "write" : "read",
                           value);
  return lines;
}

}  // namespace sd::servicesim
