#include <iterator>

#include "runtime/services/objects/data_disk.hpp"

namespace sd::http {

namespace {

constexpr int most_looked_at = 64;  // free runs; beyond that new slots are cheaper than a search

}  // namespace

Run Slots::take(std::uint64_t count) {
  int looked_at = 0;
  for (auto at = free_.begin(); at != free_.end() && looked_at < most_looked_at; ++at, ++looked_at) {
    if (at->second < count) continue;
    const Run run{at->first, count};
    const std::uint64_t rest = at->second - count;
    free_.erase(at);
    if (rest > 0) free_.emplace(run.first + count, rest);
    return run;
  }
  const Run run{end_, count};
  end_ += count;
  return run;
}

void Slots::give_back(const Run& run) {
  if (run.count == 0) return;
  auto at = free_.emplace(run.first, run.count).first;
  if (const auto next = std::next(at); next != free_.end() && at->first + at->second == next->first) {
    at->second += next->second;
    free_.erase(next);
  }
  if (at == free_.begin()) return;
  if (const auto before = std::prev(at); before->first + before->second == at->first) {
    before->second += at->second;
    free_.erase(at);
  }
}

}  // namespace sd::http
