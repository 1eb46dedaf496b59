// A VDI may end inside a block or a stripe. If that has lost data, only a write of all of it can succeed, and no client
// can send one. So the owner pads a write that reaches the end with zeros, once it has met damage.
#pragma once
#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/cluster/sources.hpp"
#include "core/ec/geometry.hpp"
#include "core/replication/object.hpp"

namespace sd::replication {

inline std::uint32_t bytes_in_vdi(const Context& context, std::uint32_t index) {
  return static_cast<std::uint32_t>(cluster::bytes_in_object(context.state.find(context.vid)->size, index));
}

// Call it each time the operation is first in the object's queue. If the VDI has grown meanwhile, a write beyond its
// former end may have passed, so the padding is removed again.
inline void pad_at_vdi_end(const Context& context, const Object& object, Op& op) {
  if (!op.failures.repaired || op.cause.purpose != Op::Cause::Purpose::client || !object.oid.is_data()) return;
  if (SD_BUG(erase_ends_inside_stripe)) return;
  const std::uint32_t length = op.length - op.padding, end = op.offset + length;
  const std::uint32_t unit = object.redundancy.coded() ? ec::Geometry(object.redundancy).stripe() : limits::block_size;
  const std::uint32_t whole_end = std::min((end + unit - 1) / unit * unit, limits::object_size);
  const std::uint32_t padding = end >= bytes_in_vdi(context, object.oid.index()) ? whole_end - end : 0;
  if (padding == op.padding) return;
  op.padding = padding;
  op.length = length + padding;
  if (op.kind != Op::Kind::write) return;
  const Slice data = joined(op.payload, context.pool).part(0, length);
  op.payload = {padding == 0 ? data : joined({data, context.pool.zeros(padding)}, context.pool)};
}

}  // namespace sd::replication
