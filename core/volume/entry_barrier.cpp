#include "core/volume/entry_barrier.hpp"

#include "core/base/sim_bug.hpp"
#include "core/volume/layer.hpp"

namespace sd::volume_detail {

using replication::Op;

namespace {

// With erasure coding, a block of zeros counts as a hole.
bool may_leave_hole(const Op& op, bool coded) {
  if (op.kind != Op::Kind::write || !coded) return op.kind == Op::Kind::zero;
  return blocks_zeroed_by(op.offset, op.payload.front()).any();
}

}  // namespace

bool EntryBarrier::holds_back(std::uint64_t id, const Op& op) {
  if (op.entry_flushed || durable_ == index_.copies().completions() || SD_BUG(zero_before_entry)) return false;
  if (!may_leave_hole(op, context_.code.has_value()) || !index_.takes_blocks()) return false;
  waiting_.push_back(id);
  flush();
  return true;
}

void EntryBarrier::flush() {
  if (flush_ != 0 || waiting_.empty()) return;
  flushing_.swap(waiting_);
  flush_covers_ = index_.copies().completions();
  flush_ = requests_.insert_flush();
  host_.start_flush(flush_);
}

void EntryBarrier::on_request_ended(std::uint64_t io, Status status) {
  if (io != flush_) return;
  flush_ = 0;
  if (status == Status::ok) durable_ = flush_covers_;
  for (const std::uint64_t id : std::exchange(flushing_, {})) {
    context_.ops.find(id)->entry_flushed = true;
    status == Status::ok ? host_.admit(id) : context_.finish(id, status);
  }
  flush();
}

}  // namespace sd::volume_detail
