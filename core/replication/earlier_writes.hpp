// Whether a write was carried out before, so that none is carried out twice over what others wrote in between.
//
// Members remember only the last writes of an object (core/base/recent_writes.hpp), so what they say at a later
// peering may leave that open. But earlier owners write no more: what members said of their writes when this owner
// began stays true. It is kept for as long as gateways usually take to ask again, and for a bounded number of objects.
//
// This serves writes from below retries_level; later ones have receipts.hpp.
// It lives while the node owns the disk and is a member, without a break.
#pragma once
#include <algorithm>
#include <map>
#include <vector>

#include "core/base/ids.hpp"
#include "core/base/time.hpp"
#include "core/replication/attempt.hpp"

namespace sd::replication {

// What the winner of one peering held.
struct HeldWrites {
  std::vector<Origin> known;      // ordered
  std::vector<Origin> forgotten;  // as in RecentWrites

  bool contains(const Origin& origin) const { return std::ranges::binary_search(known, origin); }
};

class EarlierWrites {
 public:
  enum class Done : std::uint8_t { no, yes, perhaps };
  static constexpr Time kept_for = seconds(120);  // from the first write on
  static constexpr std::size_t max_objects = 4096;

  // Of each write, before it is sent. `held`: as of the object's last peering.
  Done judge(Time now, Oid oid, const HeldWrites& held, const Origin& origin, Attempt attempt);
  // Whether judge() would depend on `held`, or keep it for later.
  bool needs_held(Time now, Oid oid, const Origin& origin, Attempt attempt) const;

 private:
  Time until_ = never;
  std::map<Oid, HeldWrites> at_first_;
};

}  // namespace sd::replication
