#include "core/replication/earlier_writes.hpp"

#include <algorithm>

#include "core/base/recent_writes.hpp"
#include "core/base/sim_bug.hpp"

namespace sd::replication {

namespace {

using Done = EarlierWrites::Done;

Done look_up(const HeldWrites& held, const Origin& origin) {
  if (held.contains(origin) && !SD_BUG(repeat_writes)) return Done::yes;
  return may_be_forgotten(held.forgotten, origin) ? Done::perhaps : Done::no;
}

}  // namespace

bool EarlierWrites::needs_held(Time now, Oid oid, const Origin& origin, Attempt attempt) const {
  if (origin != Origin{} && attempt != Attempt::first) return true;
  return now < until_ && at_first_.size() < max_objects && !at_first_.contains(oid);
}

Done EarlierWrites::judge(Time now, Oid oid, const HeldWrites& held, const Origin& origin, Attempt attempt) {
  if (until_ == never) until_ = now + kept_for;
  if (now >= until_)
    at_first_.clear();
  else if (at_first_.size() < max_objects)
    at_first_.try_emplace(oid, held);

  // The last peering counts first: a loss of power may have undone what the first one found.
  const Done done = look_up(held, origin);
  if (done != Done::perhaps || attempt == Attempt::any) return done;
  if (attempt == Attempt::first) return Done::no;
  const auto at = at_first_.find(oid);
  return at == at_first_.end() ? Done::perhaps : look_up(at->second, origin);
}

}  // namespace sd::replication
