// The rule by which every front keeps an old request from running after a newer one.
//
// A client whose node is frozen or cut off retries elsewhere and goes on. The first request may still wait at that
// node. So a node starts nothing without a lease, and once it learns that it was removed, it starts no change that came
// over a connection from before.
#pragma once
#include "core/base/time.hpp"

namespace sd {

struct Tenure {
  Time lease_until = never;
  Time removed_at = 0;  // when the node last learned that it was removed; it does so before it has a lease again

  bool has_lease(Time now) const { return now < lease_until; }
  bool is_obsolete(Time connected_at) const { return connected_at < removed_at; }
  friend bool operator==(const Tenure&, const Tenure&) = default;
};

}  // namespace sd
