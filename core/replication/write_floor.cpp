#include "core/replication/write_floor.hpp"

#include "core/base/sim_bug.hpp"
#include "core/cluster/min_copies.hpp"

namespace sd::replication::write_floor {

namespace {

// A retry is acknowledged if a recall finds it in a snapshot, or where the object was before a conversion.
bool acknowledges_write(const Object& object, const Op& op) {
  if (op.kind == Op::Kind::recall) return object.held.contains(op.origin) && !SD_BUG(ack_in_flight_below_floor);
  return op.kind == Op::Kind::write || op.kind == Op::Kind::zero;
}

// A parked write is not acknowledged, so a reader need not see it. But a block map for a copy, or the question whether
// a write was applied, must account for every write that came before.
bool may_pass_parked_writes(const Op& op) {
  if (op.kind == Op::Kind::verify || op.kind == Op::Kind::peer) return true;
  return op.kind == Op::Kind::read && (!op.blocks || op.cause.purpose == Op::Cause::Purpose::own_blocks);
}

void warn_once(Context& context, const Object& object) {
  if (std::exchange(context.told_below_floor, true)) return;
  context.notice("writes to VDI '" + context.state.find(context.vid)->full_name() + "' wait: --min-copies requires " +
                 std::to_string(cluster::min_replicas(object.redundancy, context.spare_replicas)) +
                 " replicas, and object " + to_string(object.oid) + " has " + std::to_string(object.acting.size()) +
                 "; see `dog cluster check`");
}

}  // namespace

bool is_unmet(const Context& context, const Object& object) {
  return object.acting.size() < cluster::min_replicas(object.redundancy, context.spare_replicas) &&
         !SD_BUG(ignore_min_copies);
}

bool park_next(Context& context, Object& object) {
  if (!is_unmet(context, object)) return false;
  const std::uint64_t id = object.waiting.front();
  const Op& op = *context.ops.find(id);
  if (!acknowledges_write(object, op) && (object.parked.empty() || may_pass_parked_writes(op))) return false;
  warn_once(context, object);
  object.waiting.pop_front();
  object.parked.push_back(id);
  return true;
}

void release(const Context& context, Object& object) {
  if (object.parked.empty() || !object.ready || is_unmet(context, object)) return;
  object.waiting.insert(object.waiting.begin(), object.parked.begin(), object.parked.end());
  object.parked.clear();
}

}  // namespace sd::replication::write_floor
