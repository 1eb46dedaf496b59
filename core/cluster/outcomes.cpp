#include "core/cluster/outcomes.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"

namespace sd::cluster {

std::optional<Result> Outcomes::admit(const Command& command) {
  if (command.number == 0) return {};
  if (proposers_.size() >= limits::max_proposers && !proposers_.contains(command.proposer)) return Result{Status::busy};
  Proposer& proposer = proposers_[command.proposer];
  if (command.proposer_incarnation < proposer.incarnation) return Result{Status::stale};
  if (command.proposer_incarnation > proposer.incarnation) proposer = {command.proposer_incarnation, {}};
  if (const auto known = find(command.proposer, proposer.incarnation, command.number)) return known;
  // A command so old that its outcome is forgotten must not take effect again.
  if (proposer.outcomes.size() == remembered && command.number < proposer.outcomes.front().number)
    return Result{Status::stale};
  return {};
}

void Outcomes::note(const Command& command, const Result& result, Level level) {
  if (command.number == 0) return;
  auto& outcomes = proposers_[command.proposer].outcomes;
  outcomes.push_back({command.number, result});
  // Commands enter the log in any order. `admit` needs every forgotten number to be below the first one.
  if (level >= operations_level && !SD_BUG(forget_newer_outcome) &&
      !std::ranges::is_sorted(outcomes, {}, &Outcome::number))
    std::ranges::sort(outcomes, {}, &Outcome::number);
  if (outcomes.size() > remembered) outcomes.pop_front();
}

std::optional<Result> Outcomes::find(NodeId proposer, Incarnation incarnation, std::uint64_t number) const {
  const auto found = proposers_.find(proposer);
  if (found == proposers_.end() || found->second.incarnation != incarnation) return {};
  for (const Outcome& known : found->second.outcomes)
    if (known.number == number) return known.result;
  return {};
}

}  // namespace sd::cluster
