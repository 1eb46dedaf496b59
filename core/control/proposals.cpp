#include "core/control/proposals.hpp"

#include <utility>

#include "core/cluster/state.hpp"
#include "core/compat/commands.hpp"

namespace sd::control {

namespace {
constexpr Time resend_interval = milliseconds(500);
constexpr Time leader_patience = seconds(5);  // longer than an election takes
constexpr Time give_up = seconds(30);
}  // namespace

std::uint64_t Proposals::add(Time now, NodeId self, Incarnation incarnation, cluster::CommandBody body, Level level,
                             cluster::Origin origin) {
  auto bytes = compat::encode_command({self, incarnation, next_, std::move(body), std::move(origin)}, level);
  if (!bytes || proposals_.size() >= max_under_way) return 0;
  const std::uint64_t number = next_++;
  Proposal proposal;
  proposal.command = std::move(*bytes);
  proposal.deadline = now + leader_patience;
  proposals_.emplace(number, std::move(proposal));
  return number;
}

void Proposals::send(Time now, bool reachable, const std::function<void(const std::string&)>& send) {
  for (auto at = proposals_.begin(); at != proposals_.end();) {
    auto& [number, proposal] = *at;
    if (now >= proposal.deadline) {
      done_.emplace_back(number, cluster::Result{proposal.sent ? Status::undecided : Status::unavailable});
      at = proposals_.erase(at);
      continue;
    }
    if (now >= proposal.send_at && reachable) {
      proposal.send_at = now + resend_interval;
      if (!std::exchange(proposal.sent, true)) proposal.deadline = now + give_up;
      send(proposal.command);
    }
    ++at;
  }
}

void Proposals::look(const cluster::State& state, NodeId self, Incarnation incarnation) {
  for (auto at = proposals_.begin(); at != proposals_.end();) {
    if (const auto result = state.outcome(self, incarnation, at->first)) {
      done_.emplace_back(at->first, *result);
      at = proposals_.erase(at);
    } else {
      ++at;
    }
  }
}

}  // namespace sd::control
