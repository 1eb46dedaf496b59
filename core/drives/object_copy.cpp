#include "core/drives/object_copy.hpp"

#include <algorithm>
#include <bit>

#include "core/base/payload.hpp"
#include "core/base/sim_bug.hpp"

namespace sd::disks {

void ObjectCopy::start(Time now, StoreEffects& out) { to_.store->begin_sync(now, ticket_, to_.key, out); }

bool ObjectCopy::on_store(Time now, StoreDone&& done, StoreEffects& out) {
  if (step_ == Step::undoing) return true;
  // The store may have read the source's metadata again since the query. Without it the source seems to have no blocks.
  if ((step_ == Step::listing || step_ == Step::reading) && done.info.lost_metadata && !source_.info.lost_metadata &&
      !SD_BUG(move_completes_lost_copy))
    done.status = Status::io_error;
  const bool is_damaged = step_ == Step::reading && done.status == Status::damaged;
  if (is_damaged ? !may_carry(done) : done.status != Status::ok) {
    status_ = done.status;
    step_ = Step::undoing;
    to_.store->give_up_sync(to_.key);
    to_.store->remove(now, ticket_, to_.key, out);
    return false;
  }
  switch (step_) {
    case Step::marking:
      step_ = Step::announcing;
      to_.store->flush(now, ticket_, out);
      return false;
    case Step::announcing:
      step_ = Step::listing;
      from_.store->chunks_since(now, ticket_, from_.key, {}, out);
      return false;
    case Step::listing: chunks_ = done.chunks; [[fallthrough]];
    case Step::putting: next_chunk(now, out); return false;
    case Step::reading: put(now, std::move(done), out); return false;
    case Step::ending:
      if (SD_BUG(move_unflushed)) return true;
      step_ = Step::flushing;
      to_.store->flush(now, ticket_, out);
      return false;
    case Step::flushing:
    case Step::undoing: break;
  }
  return true;
}

// Blocks without a checksum were lost before, and no repair finds them.
bool ObjectCopy::may_carry(const StoreDone& chunk) {
  if (std::ranges::all_of(chunk.damaged_crcs, [](std::uint32_t crc) { return crc == LostBlocks::unknown_crc; }))
    return chunk.damaged_blocks != 0;
  met_damage_ = !SD_BUG(move_ignores_damage);
  return on_damage_ == OnDamage::carry_checksums;
}

void ObjectCopy::next_chunk(Time now, StoreEffects& out) {
  if (chunks_ == 0) {
    step_ = Step::ending;
    to_.store->end_sync(now, ticket_, to_.key, source_.info.version, source_.info.base, out, std::move(source_.recent),
                        std::move(source_.note));
    return;
  }
  chunk_ = static_cast<std::uint32_t>(std::countr_zero(chunks_));
  chunks_ &= chunks_ - 1;
  step_ = Step::reading;
  from_.store->read_chunk(now, ticket_, from_.key, chunk_, out);
}

void ObjectCopy::put(Time now, StoreDone&& chunk, StoreEffects& out) {
  const Payload payload(std::make_move_iterator(chunk.data.begin()), std::make_move_iterator(chunk.data.end()));
  Slice data = joined(payload, pool_);
  bytes_ += data.size();
  step_ = Step::putting;
  LostBlocks lost{chunk.damaged_blocks};
  for (std::uint32_t i = 0, at = 0; i < limits::blocks_per_chunk; ++i)
    if ((lost.mask >> i & 1) != 0) lost.crc[i] = chunk.damaged_crcs[at++];
  to_.store->put_chunk(now, ticket_, to_.key, chunk_, chunk.chunk_version,
                       static_cast<std::uint16_t>(chunk.chunks & ~lost.mask), std::move(data), out, lost);
}

}  // namespace sd::disks
