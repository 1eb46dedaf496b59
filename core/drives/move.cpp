#include "core/drives/move.hpp"

#include <algorithm>
#include <utility>

#include "core/base/payload.hpp"
#include "core/base/sim_bug.hpp"

namespace sd::disks {

namespace {

bool is_here(const StoreDone& done) { return done.info.exists || !done.pending.empty(); }
bool is_whole(const StoreDone& done) { return is_here(done) && !done.info.incomplete; }
bool can_move(const StoreDone& done) { return is_whole(done) && done.pending.empty(); }
Version newest(const StoreDone& done) { return done.pending.empty() ? done.info.version : done.pending.back().version; }

// A copy without metadata may have had any version. What an interrupted move has left has none, and would pass for a
// leftover.
bool is_later_marker(const ObjectInfo& one, const ObjectInfo& other) {
  if (one.version != other.version || SD_BUG(move_drops_lost_copy)) return one.version > other.version;
  return one.lost_metadata && !other.lost_metadata;
}

}  // namespace

void Move::start(Time now, StoreEffects& out) {
  if (strips_.empty()) strips_.push_back(0);  // it has gone meanwhile
  if (strips_.size() > 1 && !to_->holds(oid_)) {
    step_ = Step::survey;
    from_->query(now, ticket_, {oid_, strips_.front()}, out);
    return;
  }
  look_there(now, key(), out);
}

void Move::look_there(Time now, ObjectKey other, StoreEffects& out) {
  step_ = Step::look_there;
  other_ = other;
  to_->query(now, ticket_, other_, out);
}

bool Move::next_strip(Time now, StoreEffects& out) {
  strips_.pop_back();
  if (strips_.empty()) return true;
  look_there(now, key(), out);
  return false;
}

bool Move::on_store(Time now, StoreDone&& done, StoreEffects& out) {
  if (step_ == Step::aborted) {
    complete_ = false;
    return true;
  }
  if (step_ == Step::copy) return copy_->on_store(now, std::move(done), out) && on_copied(now, out);
  if (step_ == Step::set_aside) {
    if (!set_aside_->on_store(now, std::move(done), out)) return false;
    // Without space, an outranked copy can keep its blocks in place of a bare marker. But the marker's version may be
    // later than a recorded loss, and peering would then not ask for those blocks.
    const Status status = set_aside_->status();
    const bool replaces_marker =
        there_.info.allocated_blocks == 0 && (!remains_.may_fill_loss || SD_BUG(marker_hides_returned_copy));
    const bool is_kept = status == Status::ok || (status == Status::no_space && replaces_marker);
    if (!set_aside_->removes() && is_kept) return on_outranked(now, out);
    complete_ = complete_ && !from_->holds(oid_);  // the next attempt sees to what is left
    return true;
  }
  if (done.status != Status::ok) {
    complete_ = false;
    return true;
  }
  switch (step_) {
    case Step::survey:
      if (!can_move(done)) {
        complete_ = false;
        return true;
      }
      if (++surveyed_ < strips_.size()) {
        from_->query(now, ticket_, {oid_, strips_[surveyed_]}, out);
      } else {
        look_there(now, key(), out);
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
      to_->remove(now, ticket_, other_, out);
      return false;
    case Step::clear:
      if (!then_copy_) return next_strip(now, out);
      copy(now, out);
      return false;
    case Step::remove: return next_strip(now, out);
    case Step::copy:
    case Step::set_aside:
    case Step::aborted: break;
  }
  return true;
}

bool Move::on_looked(Time now, const StoreDone& here, StoreEffects& out) {
  if (!is_here(here)) return next_strip(now, out);
  const bool stays = !can_move(here);
  // If neither can join the other, different strips are compared like two copies.
  if (stays && !is_here(there_) && other_ == key() && to_->holds(oid_)) {
    look_there(now, {oid_, to_->strips(oid_).back()}, out);
    return false;
  }
  if (other_ != key() && can_move(there_)) return turn_around(now, out);
  const NodeTag holder = remains_.holder.value_or(no_node);
  if (LossNote note = LossNote::decode(there_.note); is_wanted(oid_, note, holder, here))
    return set_aside(now, {oid_, std::move(note), holder, {}, true}, out);
  if (outranks(there_, here)) {
    const auto order = order_to_keep(here, there_.info.version.log_index());
    return order ? set_aside(now, *order, out) : on_outranked(now, out);
  }
  const bool are_markers = here.info.incomplete && there_.info.incomplete;
  if (outranks(here, there_) || is_wanted(oid_, LossNote::decode(here.note), holder, there_) ||
      (are_markers && is_later_marker(here.info, there_.info)))
    return turn_around(now, out);
  if (auto order = are_markers ? order_to_keep(here, here.info.version.log_index() + 1) : std::nullopt) {
    order->removes = true;
    return set_aside(now, *order, out);
  }
  const bool is_superseded = is_whole(there_) && (!is_whole(here) || newest(there_) >= newest(here));
  if (are_markers || (is_superseded && !SD_BUG(keep_older_double))) {
    step_ = Step::remove;
    from_->remove(now, ticket_, key(), out);
    return false;
  }
  then_copy_ = !stays;
  complete_ = complete_ && !stays;
  here_ = here;
  if (is_here(there_)) {
    step_ = Step::clear;
    to_->remove(now, ticket_, other_, out);
    return false;
  }
  if (stays) return next_strip(now, out);
  copy(now, out);
  return false;
}

// The next attempt goes the other way.
bool Move::turn_around(Time now, StoreEffects& out) {
  complete_ = false;
  return next_strip(now, out);
}

// The copy has missed writes from this log index on, but the replicas that have them may yet be declared lost.
std::optional<SetAside::Order> Move::order_to_keep(const StoreDone& here, std::uint64_t since) const {
  LossNote note;
  note.fillable.set();
  note.since = since;
  if (!remains_.holder || oid_.is_remains() || !is_wanted(oid_, note, no_node, here)) return {};
  return SetAside::Order{oid_, std::move(note)};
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

void Move::copy(Time now, StoreEffects& out) {
  step_ = Step::copy;
  copy_.emplace(ObjectCopy::Place{from_, key()}, ObjectCopy::Place{to_, key()}, std::move(here_), ticket_, pool_,
                on_damage_);
  copy_->start(now, out);
}

bool Move::on_copied(Time now, StoreEffects& out) {
  bytes_ += copy_->bytes();
  met_damage_ = met_damage_ || copy_->met_damage();
  if (copy_->status() != Status::ok) {
    complete_ = false;
    return true;
  }
  step_ = Step::remove;
  from_->remove(now, ticket_, key(), out);
  return false;
}

bool Move::set_aside(Time now, SetAside::Order order, StoreEffects& out) {
  step_ = Step::set_aside;
  StoreCalls& keeper = to_->holds(oid_.remains()) ? *to_ : *from_;
  set_aside_ = std::make_unique<SetAside>(std::move(order), *from_, keeper, ticket_, pool_);
  return set_aside_->start(now, out);
}

}  // namespace sd::disks
