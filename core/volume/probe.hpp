// A read of the VDI's own object that finds out whether unsure blocks are its own (own_blocks.hpp).
#pragma once
#include "core/replication/object_log.hpp"
#include "core/volume/layer.hpp"

namespace sd::volume_detail {

struct Probed {
  Blocks read;
  Blocks zeros;
};

// Reads the first run of unsure blocks, within one piece of the data object `cause.entry`.
inline void start_probe(replication::Context& context, replication::ObjectLog& objects,
                        const replication::Op::Cause& cause, const Blocks& unsure) {
  std::uint32_t first = 0;
  while (!unsure.test(first)) ++first;
  std::uint32_t end = first + 1;
  while (end % blocks_per_piece != 0 && unsure.test(end)) ++end;
  replication::Op op;
  op.kind = replication::Op::Kind::read;
  op.cause = cause;
  op.offset = first * limits::block_size;
  op.length = (end - first) * limits::block_size;
  objects.enqueue(objects.get(Oid::data(context.vid, cause.entry)), context.ops.insert(std::move(op)));
}

inline Probed result_of_probe(std::uint32_t offset, const Payload& payload, BufferPool& pool) {
  const Slice data = joined(payload, pool);
  return {blocks_touched(offset, static_cast<std::uint32_t>(data.size())), blocks_of_zeros(offset, data)};
}

}  // namespace sd::volume_detail
