#include "core/drives/set_aside.hpp"

#include <algorithm>
#include <bit>

#include "core/base/sim_bug.hpp"
#include "core/drives/current_strip.hpp"

namespace sd::disks {

bool is_wanted(Oid oid, const LossNote& note, NodeTag holder, const StoreDone& copy) {
  if (SD_BUG(overwrite_returned_copy)) return false;
  if (copy.info.incomplete)
    return oid.is_data() && copy.info.allocated_blocks > 0 && !copy.info.lost_metadata &&
           note.wants(no_node, copy.info.version, {}) && !SD_BUG(excluded_copy_is_lost);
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

ObjectKey SetAside::remains() const {
  constexpr std::uint8_t last = ObjectKey::max_earlier_versions;
  const unsigned place = is_partial_ ? last - 1 : is_noted_ ? last : earlier_;
  return {order_.oid.remains(), static_cast<std::uint8_t>(original().strip + place * ObjectKey::strips_per_version)};
}

bool SetAside::start(Time now, StoreEffects& out) {
  if (keys_.empty()) return true;
  current_ = keys_.front();
  if (keys_.size() == 1 || order_.holder == no_node) return look(now, out);
  step_ = Step::surveying;
  from_.query(now, ticket_, current_, out);
  return false;
}

bool SetAside::on_surveyed(Time now, StoreDone&& done, StoreEffects& out) {
  if (surveyed_ == 0 || is_more_current(done, source_)) {
    source_ = std::move(done);
    current_ = keys_[surveyed_];
  }
  if (++surveyed_ == keys_.size()) return look(now, out);
  from_.query(now, ticket_, keys_[surveyed_], out);
  return false;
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
  if (status_ != Status::ok && step_ > Step::reopening) from_.give_up_sync(original());
  if (status_ != Status::ok) return true;
  switch (step_) {
    case Step::surveying: return on_surveyed(now, std::move(done), out);
    case Step::looking: return on_looked(now, std::move(done), out);
    case Step::describing: return compare(now, std::move(done), out);
    case Step::settling: return look(now, out);
    case Step::comparing: return on_compared(now, done, out);
    case Step::clearing:
      step_ = Step::copying;
      source_.recent = {};
      source_.note = RemainsNote{earlier_ == 0 && !is_partial_ && original() == current_ ? order_.holder : no_node,
                                 order_.note.since, LossNote::decode(source_.note), is_partial_}
                         .encode();
      copy_.emplace(ObjectCopy::Place{&from_, original()}, ObjectCopy::Place{&to_, remains()}, source_, ticket_, pool_,
                    ObjectCopy::OnDamage::carry_checksums);
      copy_->start(now, out);
      return false;
    case Step::removing: return next_strip(now, out);
    case Step::reopening:
      step_ = Step::listing;
      from_.chunks_since(now, ticket_, original(), {}, out);
      return false;
    case Step::listing: chunks_ = done.chunks; [[fallthrough]];
    case Step::freeing: return free_chunk(now, out);
    case Step::copying: break;
  }
  return true;
}

bool SetAside::on_looked(Time now, StoreDone&& done, StoreEffects& out) {
  is_partial_ = done.info.incomplete;
  if (original().oid != order_.oid) {
    const RemainsNote kept = RemainsNote::decode(done.note);
    done.note = kept.own.encode();
    is_partial_ = kept.partial;
  }
  if (!is_wanted(order_.oid, order_.note, order_.holder, done)) return next_strip(now, out);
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
  const bool is_same = kept.info.version == source_.info.version &&
                       (is_partial_ || RemainsNote::decode(kept.note).since == order_.note.since);
  if (kept.info.exists && !kept.info.incomplete && (is_same || kept.info.version > source_.info.version))
    return on_kept(now, out);
  step_ = Step::clearing;
  to_.remove(now, ticket_, remains(), out);
  return false;
}

bool SetAside::on_kept(Time now, StoreEffects& out) {
  if (earlier_ > 0) return settle(now, out);
  if (source_.info.incomplete && !order_.takes_remains) {
    step_ = Step::reopening;
    if (source_.info.interrupted)
      from_.begin_copy(now, ticket_, original(), out);
    else
      from_.begin_sync(now, ticket_, original(), out);
    return false;
  }
  if (!order_.removes) return next_strip(now, out);
  step_ = Step::removing;
  from_.remove(now, ticket_, original(), out, source_.info.version);
  return false;
}

bool SetAside::free_chunk(Time now, StoreEffects& out) {
  if (chunks_ == 0) {
    from_.give_up_sync(original());
    return next_strip(now, out);
  }
  step_ = Step::freeing;
  from_.put_chunk(now, ticket_, original(), static_cast<std::uint32_t>(std::countr_zero(chunks_)), {}, 0, {}, out);
  chunks_ &= chunks_ - 1;
  return false;
}

}  // namespace sd::disks
