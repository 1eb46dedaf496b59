#include "core/drives/set_aside.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"

namespace sd::disks {

bool is_wanted(const LossNote& note, NodeTag holder, const StoreDone& copy) {
  if (copy.info.incomplete || SD_BUG(overwrite_returned_copy)) return false;
  const Version newest = copy.pending.empty() ? copy.info.version : copy.pending.back().version;
  const LossNote own = LossNote::decode(copy.note);
  // An attempt to make the object of a doubted entry may have left this. It must not replace real remains.
  const bool is_placeholder = own.of_entry && own.fillable == note.fillable && copy.info.allocated_blocks == 0;
  return note.wants(holder, newest, own) && !is_placeholder;
}

bool SetAside::look(Time now, StoreEffects& out) {
  if (strips_.empty()) return true;
  step_ = Step::looking;
  from_.query(now, ticket_, original(), out);
  return false;
}

bool SetAside::next_strip(Time now, StoreEffects& out) {
  strips_.pop_back();
  return look(now, out);
}

bool SetAside::on_store(Time now, StoreDone&& done, StoreEffects& out) {
  if (step_ == Step::copying) {
    if (!copy_->on_store(now, std::move(done), out)) return false;
    status_ = copy_->status();
    return status_ != Status::ok || on_kept(now, out);
  }
  status_ = done.status;
  if (status_ != Status::ok) return true;
  switch (step_) {
    case Step::looking: return on_looked(now, std::move(done), out);
    case Step::settling: return look(now, out);
    case Step::comparing: return on_compared(now, done, out);
    case Step::clearing:
      step_ = Step::copying;
      source_.recent = {};
      source_.note = RemainsNote{order_.holder, order_.note.since, LossNote::decode(source_.note)}.encode();
      copy_.emplace(ObjectCopy::Place{&from_, original()}, ObjectCopy::Place{&to_, remains()}, source_, ticket_, pool_,
                    ObjectCopy::OnDamage::carry_checksums);
      copy_->start(now, out);
      return false;
    case Step::removing: return next_strip(now, out);
    case Step::copying: break;
  }
  return true;
}

bool SetAside::on_looked(Time now, StoreDone&& done, StoreEffects& out) {
  if (!is_wanted(order_.note, order_.holder, done)) return next_strip(now, out);
  if (!done.pending.empty()) {
    const Version to = order_.settle_to;
    const bool can_be_at = to != Version{} && (to == done.info.version ||
                                               std::ranges::count(done.pending, to, &PendingVersion::version) > 0);
    step_ = Step::settling;
    from_.settle(now, ticket_, original(), can_be_at ? to : done.pending.back().version, true, out);
    return false;
  }
  source_ = std::move(done);
  step_ = Step::comparing;
  to_.query(now, ticket_, remains(), out);
  return false;
}

bool SetAside::on_compared(Time now, const StoreDone& kept, StoreEffects& out) {
  const bool is_same =
      kept.info.version == source_.info.version && RemainsNote::decode(kept.note).since == order_.note.since;
  if (kept.info.exists && !kept.info.incomplete && (is_same || kept.info.version > source_.info.version))
    return on_kept(now, out);
  step_ = Step::clearing;
  to_.remove(now, ticket_, remains(), out);
  return false;
}

bool SetAside::on_kept(Time now, StoreEffects& out) {
  if (!order_.removes) return next_strip(now, out);
  step_ = Step::removing;
  from_.remove(now, ticket_, original(), out, source_.info.version);
  return false;
}

}  // namespace sd::disks
