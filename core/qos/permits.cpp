#include "core/qos/permits.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"

namespace sd::qos {

namespace {
constexpr Time waiter_timeout = seconds(2);  // without a retry: the sender or its client is gone
}  // namespace

void Permits::on_state(Time now, bool serving, Effects& out) {
  using Start = RateLimiter::Start;
  due_.clear();
  std::erase_if(accounts_, [&](const auto& entry) {
    return !state_.io_limits.contains(entry.first) || !state_.disk(entry.second.vid, entry.first);
  });
  if (accounts_.size() < state_.io_limits.size())
    for (const auto& [known_as, limits] : state_.io_limits)
      if (const cluster::Vdi* vdi = accounts_.contains(known_as) ? nullptr : state_.known(known_as))
        accounts_.try_emplace(known_as, Account{vdi->vid, RateLimiter(now, Start::full), {}, {}});

  for (auto& [known_as, account] : accounts_) {
    const NodeId owner = state_.disk(account.vid, known_as)->owner;
    if (!serving || (owner != self_ && owner != 0))
      account.limiter.reset();
    else if (!account.limiter)
      account.limiter.emplace(now, SD_BUG(limit_refills_at_new_owner) ? Start::full : Start::empty);
    std::erase_if(account.granted, [&](const auto& entry) { return !state_.member(entry.first); });
    grant(now, known_as, account, out);
  }
}

// A request is kept even if another node owns the VDI: the sender may know more of the log.
void Permits::on_request(Time now, NodeId from, const peer::PermitRequest& request, Effects& out) {
  const auto found = accounts_.find(request.known_as);
  if (found == accounts_.end() || !state_.member(from)) return;
  Account& account = found->second;
  if (account.granted[from] == request.id || (from != self_ && SD_BUG(limit_skips_forwarded))) {
    out.messages.emplace_back(from, peer::PermitReply{request.known_as, request.id, true});
    return;
  }
  if (const auto known = std::ranges::find(account.waiters, from, &Waiter::node); known != account.waiters.end()) {
    *known = {from, request, now};
    if (account.due != never) out.messages.emplace_back(from, peer::PermitReply{request.known_as, request.id, false});
  } else {
    account.waiters.push_back({from, request, now});
  }
  grant(now, request.known_as, account, out);
}

void Permits::tick(Time now, Effects& out) {
  while (next_deadline() <= now) {
    const std::uint64_t known_as = due_.begin()->second;
    grant(now, known_as, accounts_.at(known_as), out);
  }
}

void Permits::grant(Time now, std::uint64_t known_as, Account& account, Effects& out) {
  due_.erase({std::exchange(account.due, never), known_as});
  std::erase_if(account.waiters, [&](const Waiter& waiter) { return now > waiter.heard_at + waiter_timeout; });
  const cluster::Vdi* vdi = state_.disk(account.vid, known_as);
  if (!account.limiter || !vdi || vdi->owner != self_ || is_released_(vdi->vid)) return;
  const cluster::IoLimits limits = cluster::io_limits_of(state_, *vdi);
  while (!account.waiters.empty()) {
    const Waiter& next = account.waiters.front();
    const cluster::IoWork work{next.request.requests, next.request.bytes};
    if (const Time ready = account.limiter->ready_at(limits, work); ready > now) {
      account.due = ready;
      due_.emplace(ready, known_as);
      return;
    }
    account.limiter->take(now, limits, work);
    account.granted[next.node] = next.request.id;
    out.messages.emplace_back(next.node, peer::PermitReply{known_as, next.request.id, true});
    account.waiters.erase(account.waiters.begin());
  }
}

}  // namespace sd::qos
