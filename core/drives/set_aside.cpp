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

SetAside::SetAside(Order order, StoreCalls& from, StoreCalls& to, std::uint64_t ticket, BufferPool& pool)
    : order_(std::move(order)), from_(from), to_(to), ticket_(ticket), pool_(pool) {
  for (const Oid oid : {order_.oid, order_.oid.remains()})
    if (oid == order_.oid || (order_.takes_remains && !SD_BUG(salvage_skips_remains)))
      for (const std::uint8_t strip : from.strips(oid)) keys_.emplace_back(oid, strip);
}

bool SetAside::look(Time now, StoreEffects& out) {
  if (keys_.empty()) return true;
  step_ = Step::looking;
  from_.query(now, ticket_, original(), out);
  return false;
}

bool SetAside::next_strip(Time now, StoreEffects& out) {
  keys_.pop_back();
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
    case Step::describing: return compare(now, std::move(done), out);
    case Step::settling: return look(now, out);
    case Step::comparing: return on_compared(now, done, out);
    case Step::clearing:
      step_ = Step::copying;
      source_.recent = {};
      source_.note =
          RemainsNote{earlier_ == 0 ? order_.holder : no_node, order_.note.since, LossNote::decode(source_.note)}
              .encode();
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
  if (original().oid != order_.oid) done.note = RemainsNote::decode(done.note).own.encode();
  if (!is_wanted(order_.note, order_.holder, done)) return next_strip(now, out);
  earlier_ = 0;
  is_noted_ = original().oid == order_.oid && order_.oid.is_data() && LossNote::decode(done.note).fillable.any() &&
              !SD_BUG(remains_replace_remains);
  if (done.pending.empty()) return compare(now, std::move(done), out);
  std::vector<Version> versions{done.info.version};
  for (const PendingVersion& each : done.pending) versions.push_back(each.version);
  if (const auto to = std::ranges::find(versions, order_.settle_to); to != versions.end() && *to != Version{})
    versions.erase(to + 1, versions.end());
  earlier_ = static_cast<std::uint8_t>(
      std::min<std::size_t>(versions.size() - 1, is_noted_ ? 0 : ObjectKey::max_earlier_versions));
  next_version_ = versions[versions.size() - std::max<std::size_t>(earlier_, 1)];
  drops_rest_ = earlier_ <= 1;
  if (earlier_ == 0 || !done.info.exists) return settle(now, out);
  step_ = Step::describing;  // a query has the note of the newest pending write
  from_.chunks_since(now, ticket_, original(), {}, out);
  return false;
}

bool SetAside::compare(Time now, StoreDone&& source, StoreEffects& out) {
  source_ = std::move(source);
  step_ = Step::comparing;
  to_.query(now, ticket_, remains(), out);
  return false;
}

bool SetAside::settle(Time now, StoreEffects& out) {
  step_ = Step::settling;
  from_.settle(now, ticket_, original(), next_version_, drops_rest_, out);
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
  if (earlier_ > 0) return settle(now, out);
  if (!order_.removes) return next_strip(now, out);
  step_ = Step::removing;
  from_.remove(now, ticket_, original(), out, source_.info.version);
  return false;
}

}  // namespace sd::disks
