// How long a write waits for a reply before it is sent again.
//
// The timeout doubles with each resend. If every write began with the shortest one, a congested link would carry each
// several times and never drain. So the backoff of a replica lasts until it replies in time (Karn's algorithm).
#pragma once
#include <algorithm>
#include <bit>

#include "core/base/time.hpp"
#include "core/replication/context.hpp"

namespace sd::replication {

class ResendBackoff {
 public:
  static constexpr Time longest() { return shortest << max_doublings; }

  // True if the write is to be sent again now.
  bool take_turn(Time now, Op& op) const {
    const bool congested = std::ranges::find(op.waiting_for, replica_) != op.waiting_for.end();
    const unsigned doublings = std::min(std::max(op.repeats, congested ? doublings_ : 0), max_doublings);
    if (now - op.sent < shortest << doublings) return false;
    op.sent = now;
    op.repeats = doublings + 1;
    return true;
  }
  void on_reply(Time now, const Op& op, NodeId from) {
    if (op.repeats > 0) {
      replica_ = from;
      doublings_ = std::min(op.repeats, max_doublings - 1);
    } else if (from == replica_) {
      doublings_ = std::min(doublings_, static_cast<unsigned>(std::bit_width(2 * (now - op.sent) / shortest)));
    }
  }

 private:
  static constexpr Time shortest = seconds(1);
  static constexpr unsigned max_doublings = 4;

  NodeId replica_ = 0;  // the last one that replied late
  unsigned doublings_ = 0;
};

}  // namespace sd::replication
