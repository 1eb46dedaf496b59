#include "core/drives/move.hpp"

#include <algorithm>
#include <bit>
#include <utility>

#include "core/base/payload.hpp"
#include "core/base/sim_bug.hpp"

namespace sd::disks {

namespace {

bool is_here(const StoreDone& done) { return done.info.exists || !done.pending.empty(); }
bool is_whole(const StoreDone& done) { return is_here(done) && !done.info.incomplete; }
bool can_move(const StoreDone& done) { return is_whole(done) && done.pending.empty(); }
Version newest(const StoreDone& done) { return done.pending.empty() ? done.info.version : done.pending.back().version; }

}  // namespace

void Move::start(Time now, StoreEffects& out) {
  if (strips_.empty()) strips_.push_back(0);  // it has gone meanwhile
  if (strips_.size() > 1 && !to_->holds(oid_)) {
    step_ = Step::survey;
    from_->query(now, ticket_, {oid_, strips_.front()}, out);
    return;
  }
  to_->query(now, ticket_, key(), out);
}

bool Move::next_strip(Time now, StoreEffects& out) {
  strips_.pop_back();
  if (strips_.empty()) return true;
  step_ = Step::look_there;
  to_->query(now, ticket_, key(), out);
  return false;
}

bool Move::on_store(Time now, StoreDone&& done, StoreEffects& out) {
  if (step_ == Step::aborted) {
    complete_ = false;
    return true;
  }
  const bool is_damaged = step_ == Step::read && done.status == Status::damaged;
  if (is_damaged ? !may_carry(done) : done.status != Status::ok) return fail(now, out);
  switch (step_) {
    case Step::survey:
      if (!can_move(done)) {
        complete_ = false;
        return true;
      }
      if (++surveyed_ < strips_.size()) {
        from_->query(now, ticket_, {oid_, strips_[surveyed_]}, out);
      } else {
        step_ = Step::look_there;
        to_->query(now, ticket_, key(), out);
      }
      return false;
    case Step::look_there:
      there_ = std::move(done);
      step_ = Step::look_here;
      from_->query(now, ticket_, key(), out);
      return false;
    case Step::look_here: return on_looked(now, done, out);
    case Step::outrank:
      from_->give_up_sync(key());
      step_ = Step::outrank_durably;
      from_->flush(now, ticket_, out);
      return false;
    case Step::outrank_durably:
      step_ = Step::clear;
      to_->remove(now, ticket_, key(), out);
      return false;
    case Step::clear:
      if (!then_copy_) return next_strip(now, out);
      mark(now, out);
      return false;
    case Step::mark:
      step_ = Step::announce;
      to_->flush(now, ticket_, out);
      return false;
    case Step::announce:
      step_ = Step::list;
      from_->chunks_since(now, ticket_, key(), {}, out);
      return false;
    case Step::list:
      chunks_ = done.chunks;
      copy_on(now, out);
      return false;
    case Step::read: put(now, std::move(done), out); return false;
    case Step::put: copy_on(now, out); return false;
    case Step::end:
      step_ = Step::flush;
      if (SD_BUG(move_unflushed)) return on_store(now, {}, out);
      to_->flush(now, ticket_, out);
      return false;
    case Step::flush:
      step_ = Step::remove;
      from_->remove(now, ticket_, key(), out);
      return false;
    case Step::remove: return next_strip(now, out);
    case Step::undo: complete_ = false; return true;
    case Step::aborted: break;
  }
  return true;
}

bool Move::on_looked(Time now, const StoreDone& here, StoreEffects& out) {
  if (!is_here(here)) return next_strip(now, out);
  const bool stays = !can_move(here);
  if (outranks(there_, here)) return on_outranked(now, out);
  if (outranks(here, there_)) {
    complete_ = false;  // the next attempt goes the other way
    return next_strip(now, out);
  }
  if (is_whole(there_) && (!is_whole(here) || newest(there_) >= newest(here)) && !SD_BUG(keep_older_double)) {
    step_ = Step::remove;
    from_->remove(now, ticket_, key(), out);
    return false;
  }
  then_copy_ = !stays;
  complete_ = complete_ && !stays;
  here_ = here;
  if (is_here(there_)) {
    step_ = Step::clear;
    to_->remove(now, ticket_, key(), out);
    return false;
  }
  if (stays) return next_strip(now, out);
  mark(now, out);
  return false;
}

// Of the two, the one with blocks stays: they may repair another copy.
bool Move::on_outranked(Time now, StoreEffects& out) {
  if (there_.info.allocated_blocks > 0) {
    step_ = Step::remove;
    from_->remove(now, ticket_, key(), out);
    return false;
  }
  then_copy_ = complete_ = false;
  step_ = Step::outrank;
  from_->begin_sync(now, ticket_, key(), out, there_.info.version);
  return false;
}

// Blocks without a checksum were lost before, and no repair finds them.
bool Move::may_carry(const StoreDone& chunk) {
  if (std::ranges::all_of(chunk.damaged_crcs, [](std::uint32_t crc) { return crc == LostBlocks::unknown_crc; }))
    return chunk.damaged_blocks != 0;
  met_damage_ = !SD_BUG(move_ignores_damage);
  return on_damage_ == OnDamage::carry_checksums;
}

void Move::mark(Time now, StoreEffects& out) {
  step_ = Step::mark;
  to_->begin_sync(now, ticket_, key(), out);
}

void Move::copy_on(Time now, StoreEffects& out) {
  if (chunks_ == 0) {
    step_ = Step::end;
    to_->end_sync(now, ticket_, key(), here_.info.version, here_.info.base, out, std::move(here_.recent));
    return;
  }
  chunk_ = static_cast<std::uint32_t>(std::countr_zero(chunks_));
  chunks_ &= chunks_ - 1;
  step_ = Step::read;
  from_->read_chunk(now, ticket_, key(), chunk_, out);
}

void Move::put(Time now, StoreDone&& chunk, StoreEffects& out) {
  Payload payload(std::make_move_iterator(chunk.data.begin()), std::make_move_iterator(chunk.data.end()));
  Slice data = joined(payload, pool_);
  bytes_ += data.size();
  step_ = Step::put;
  LostBlocks lost{chunk.damaged_blocks};
  for (std::uint32_t i = 0, at = 0; i < limits::blocks_per_chunk; ++i)
    if ((lost.mask >> i & 1) != 0) lost.crc[i] = chunk.damaged_crcs[at++];
  to_->put_chunk(now, ticket_, key(), chunk_, chunk.chunk_version,
                 static_cast<std::uint16_t>(chunk.chunks & ~lost.mask), std::move(data), out, lost);
}

// What was begun there goes again. Without it the object would be on two disks.
bool Move::fail(Time now, StoreEffects& out) {
  complete_ = false;
  if (step_ < Step::mark || step_ > Step::flush) return true;
  to_->give_up_sync(key());
  step_ = Step::undo;
  to_->remove(now, ticket_, key(), out);
  return false;
}

}  // namespace sd::disks
