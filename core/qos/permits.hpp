// The owner's side of I/O limits: grants the permits that nodes ask for (throttle.hpp), in order of arrival.
//
// Only an owner with a lease grants, and it starts with empty buckets, because it does not know what its predecessor
// has granted. The buckets are full if there was no such predecessor: the limit is new, or the VDI never had an owner.
//
// After a change of the state, VDIs with waiting requests are checked at once, and the others in bounded steps.
#pragma once
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "core/cluster/state.hpp"
#include "core/qos/effects.hpp"
#include "core/qos/rate_limiter.hpp"

namespace sd::qos {

class Permits {
 public:
  // `is_released`: this node has proposed to hand the VDI over, so the next owner may already be granting.
  Permits(NodeId self, const cluster::State& state, std::function<bool(Vid)> is_released)
      : self_(self), state_(state), is_released_(std::move(is_released)) {}

  // After each change of the state or of `serving`.
  void on_state(Time now, bool serving, Effects& out);
  void on_request(Time now, NodeId from, const peer::PermitRequest& request, Effects& out);
  void tick(Time now, Effects& out);
  Time next_deadline() const { return due_.empty() ? never : due_.begin()->first; }

 private:
  struct Waiter {
    NodeId node = 0;
    peer::PermitRequest request;
    Time heard_at = 0;
  };
  struct Account {
    Vid vid = 0;
    std::optional<RateLimiter> limiter;       // while this node serves, and no other owns the VDI
    std::vector<Waiter> waiters;              // at most one for each member
    std::map<NodeId, std::uint64_t> granted;  // the last id, so that a retry is not charged
    Time due = never;
    std::uint64_t owner_since = 0;  // of the VDI, when this node was last seen to own it; 0: not seen
  };

  // Creates, updates or removes the account. Null if the VDI has no limit.
  Account* refresh(Time now, std::uint64_t known_as);
  void refresh_some(Time now, std::size_t most);
  void grant(Time now, std::uint64_t known_as, Account& account, Effects& out);

  NodeId self_;
  const cluster::State& state_;
  std::function<bool(Vid)> is_released_;
  std::map<std::uint64_t, Account> accounts_;  // of all limited VDIs, by known_as
  std::set<std::pair<Time, std::uint64_t>> due_;
  std::set<std::uint64_t> waiting_;  // accounts with waiters
  bool serving_ = false;
  std::uint64_t next_ = 0;                     // to refresh
  std::uint64_t this_lap_ = 0, last_lap_ = 0;  // the log index at the start of each
  unsigned laps_ = 0;                          // how often next_ has yet to reach the end
};

}  // namespace sd::qos
