#include "core/qos/permits.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"

namespace sd::qos {

namespace {
constexpr Time waiter_timeout = seconds(2);  // without a retry: the sender or its client is gone
constexpr std::size_t refreshed_at_once = 256;
}  // namespace

Permits::Account* Permits::refresh(Time now, std::uint64_t known_as) {
  using Start = RateLimiter::Start;
  const bool is_limited = state_.io_limits.contains(known_as);
  auto at = accounts_.find(known_as);
  if (at != accounts_.end() && (!is_limited || !state_.disk(at->second.vid, known_as))) {
    due_.erase({at->second.due, known_as});
    waiting_.erase(known_as);
    accounts_.erase(std::exchange(at, accounts_.end()));
  }
  if (at == accounts_.end()) {
    const cluster::Vdi* vdi = is_limited ? state_.known(known_as) : nullptr;
    if (!vdi) return nullptr;
    // The limit is newer than the last lap. If the ownership is too, the last owner may have granted the burst.
    const Start start = vdi->owner != 0 && vdi->owner_since > last_lap_ ? Start::empty : Start::full;
    at = accounts_.try_emplace(known_as, Account{vdi->vid, RateLimiter(now, start), {}, {}}).first;
  }
  Account& account = at->second;
  const cluster::Vdi& vdi = *state_.disk(account.vid, known_as);
  // Another node may have owned the VDI since the last look.
  const bool has_returned =
      vdi.vid == account.vid && account.owner_since != 0 && account.owner_since != vdi.owner_since;
  account.owner_since = vdi.owner == self_ ? vdi.owner_since : 0;
  account.vid = vdi.vid;
  if (!serving_ || (vdi.owner != self_ && vdi.owner != 0))
    account.limiter.reset();
  else if (!account.limiter || has_returned)
    account.limiter.emplace(now, SD_BUG(limit_refills_at_new_owner) ? Start::full : Start::empty);
  std::erase_if(account.granted, [&](const auto& entry) { return !state_.member(entry.first); });
  return &account;
}

void Permits::refresh_some(Time now, std::size_t most) {
  const auto first_of = [&](const auto& map) {
    const auto at = map.lower_bound(next_);
    return at == map.end() ? UINT64_MAX : at->first;
  };
  for (; laps_ > 0 && most > 0; --most) {
    if (next_ == 0) this_lap_ = state_.applied;
    const std::uint64_t known_as = std::min(first_of(accounts_), first_of(state_.io_limits));
    next_ = known_as + 1;
    if (known_as == UINT64_MAX) {
      --laps_;
      last_lap_ = this_lap_;
    } else {
      refresh(now, known_as);
    }
  }
}

void Permits::on_state(Time now, bool serving, Effects& out) {
  laps_ = next_ == 0 ? 1 : 2;
  refresh_some(now, std::exchange(serving_, serving) != serving ? SIZE_MAX : refreshed_at_once);
  for (auto at = waiting_.begin(); at != waiting_.end();) {
    const std::uint64_t known_as = *at++;
    if (Account* account = refresh(now, known_as)) grant(now, known_as, *account, out);
  }
}

// A request is kept even if another node owns the VDI: the sender may know more of the log.
void Permits::on_request(Time now, NodeId from, const peer::PermitRequest& request, Effects& out) {
  Account* found = state_.member(from) ? refresh(now, request.known_as) : nullptr;
  if (!found) return;
  Account& account = *found;
  if (account.granted[from] == request.id || (from != self_ && SD_BUG(limit_skips_forwarded))) {
    out.messages.emplace_back(from, peer::PermitReply{request.known_as, request.id, true});
    return;
  }
  if (const auto known = std::ranges::find(account.waiters, from, &Waiter::node); known != account.waiters.end()) {
    *known = {from, request, now};
    if (account.due != never) out.messages.emplace_back(from, peer::PermitReply{request.known_as, request.id, false});
  } else {
    account.waiters.push_back({from, request, now});
    waiting_.insert(request.known_as);
  }
  grant(now, request.known_as, account, out);
}

void Permits::tick(Time now, Effects& out) {
  refresh_some(now, refreshed_at_once);
  while (next_deadline() <= now) {
    const std::uint64_t known_as = due_.begin()->second;
    grant(now, known_as, accounts_.at(known_as), out);
  }
}

void Permits::grant(Time now, std::uint64_t known_as, Account& account, Effects& out) {
  due_.erase({std::exchange(account.due, never), known_as});
  std::erase_if(account.waiters, [&](const Waiter& waiter) { return now > waiter.heard_at + waiter_timeout; });
  if (account.waiters.empty()) waiting_.erase(known_as);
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
