#include "core/volume/recovery.hpp"

#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"

namespace sd::volume_detail {

namespace {
constexpr Time scan_timeout = seconds(3);  // without a step or a copy in flight

// Nothing has written it in this generation.
bool has_stayed_ready(const replication::Object& object, std::uint64_t generation) {
  return object.ready && !object.has_work() && object.version.log_index() < generation;
}
}  // namespace

void DiskRecovery::begin_order(const peer::ScanRequest& order) {
  end_order();
  order_ = order;
  range_ = order.range;
}

void DiskRecovery::end_order() {
  order_.reset();
  range_ = ObjectRange::of(context_.vid);
  sweep_ = Sweep();
  waits_ = false;
  on_generation();
}

std::optional<peer::ScanReply> DiskRecovery::result() const {
  if (!order_ || !done()) return {};
  peer::ScanReply reply = result_;
  reply.id = order_->id;
  reply.ended = true;
  reply.found = progress().found;
  if (!SD_BUG(clean_while_short)) reply.left.include(context_.shortfall.extent(range_));
  return reply;
}

void DiskRecovery::start(std::size_t budget, Time until) {
  budget_ = budget;
  until_ = until;
  if (order_ && sweep_.generation() == context_.generation && is_stalled()) leave_the_rest();
  go_on();
}

void DiskRecovery::begin_sweep() {
  sweep_ = Sweep(context_.generation);
  compares_lists_ = context_.state.level >= listing_level;
  lists_.reset();
  const Position first = first_position(context_.vid), first_index = first_index_position(context_.vid);
  sweep_.advance(std::min(range_.begin, first_index) - first);
  next_index_object_ = std::max(range_.begin, first_index) - first_index;
  result_ = {};
  progress_at_ = context_.now;
  inventory_.reset();
  renew_at_ = never;
  context_.baseline.on_sweep_begun();
}

void DiskRecovery::on_generation() {
  sweep_.close_all();
  lists_.reset();
  inventory_.reset();
}

void DiskRecovery::on_interrupted(Oid oid) {
  const ObjectRange object = ObjectRange::of(oid);
  if (object.begin < range_.begin || object.begin >= range_.end || context_.is_clean()) return;
  if (order_)
    result_.left.include(object);
  else
    end_order();
}

void DiskRecovery::on_inventory(NodeId from, const peer::ObjectReply& reply) {
  if (lists_) lists_->on_reply(from, reply);
  if (inventory_) inventory_->on_reply(from, reply);
}

void DiskRecovery::repeat_inventory() {
  if (lists_) lists_->ask();
  if (inventory_) inventory_->ask();
}

bool DiskRecovery::all_up() const {
  return std::ranges::all_of(context_.placement.current().record.members, &cluster::RingMember::up);
}

bool DiskRecovery::lists_pending() const {
  return !order_ && context_.state.level >= listing_level && sweep_.generation() == context_.generation &&
         !(compares_lists_ && sweep_.done());
}

bool DiskRecovery::renews(Time now) {
  if (order_) return false;
  if (sweep_.generation() == context_.generation && !sweep_.done()) return true;
  if (lists_pending()) {
    begin_sweep();
    return true;
  }
  if (context_.state.level >= listing_level || !context_.baseline.has_changes()) return false;
  if (renew_at_ == never) renew_at_ = now + context_.limits.baseline_every;
  if (now < renew_at_ || context_.state.find(context_.vid)->objects() < context_.limits.baseline_objects || !all_up())
    return false;
  begin_sweep();
  return true;
}

void DiskRecovery::on_request_ended(std::uint64_t io, bool ok) {
  if (!sweep_.ends_with(io)) return;
  sweep_.on_flushed(ok);
  lists_.reset();
  inventory_.reset();
  if (done() && range_ == ObjectRange::of(context_.vid) && result_.left.empty()) context_.unflushed.clear_carried();
  if (order_) return;
  if (!done() || !all_up()) return;
  const bool large = progress().found >= context_.limits.baseline_objects;
  context_.baseline.on_sweep_ended(large ? std::optional(context_.placement.current().ring) : std::nullopt);
}

// The baseline is told: the flush that ends the sweep covers what is acknowledged now, and no more.
bool DiskRecovery::is_ready(Oid oid) {
  if (context_.shortfall.contains(oid)) return true;  // retried from there
  const replication::Object* object = objects_.find(oid);
  if (!object) return true;
  if (object->ready && oid.is_data()) {
    context_.baseline.on_seen_to(oid.index());
    if (!object->writes.empty()) context_.baseline.on_change(oid.index());
  }
  return object->ready;
}

// An object that the owner is using may have changed since it was listed.
bool DiskRecovery::skips(Oid oid, ReplicaLists::Finding finding) {
  if (finding != ReplicaLists::Finding::equal) return false;
  if (oid.is_data() && lists_->is_empty(oid)) context_.owner.found_empty(oid);
  if (const replication::Object* object = objects_.find(oid); object && !has_stayed_ready(*object, context_.generation))
    return false;
  sweep_.found();
  return true;
}

bool DiskRecovery::defers(Oid oid) {
  if (!order_ || order_->most_spare == peer::not_degraded || lists_->compare(oid) == ReplicaLists::Finding::equal)
    return false;
  const peer::Spare spare = lists_->spare(oid);
  if (spare <= order_->most_spare) return false;
  defer(oid, spare);
  return true;
}

void DiskRecovery::defer(Oid oid, peer::Spare spare) {
  result_.spare = std::exchange(result_.deferred, true) ? std::min(result_.spare, spare) : spare;
  result_.left.include(ObjectRange::of(oid));
}

// After the clean mark, only the index would show that a replica has missed the trim, and a disaster can take the
// index. Under a recorded loss, the audit decides what the copy is worth.
void DiskRecovery::remove_if_trimmed(std::uint32_t index) {
  const Oid oid = Oid::data(context_.vid, index);
  const cluster::LossRecord* loss = context_.recorder.record();
  if (!lists_ || !index_.is_trimmed(index) || (loss && loss->ranges.all().covers(index))) return;
  const ActingSet acting = context_.acting(oid);
  const auto is_acting = [&](NodeId node) { return member_set::contains(acting, node); };
  if (std::ranges::none_of(lists_->holders(oid, context_.generation), is_acting) || SD_BUG(keep_missed_trim)) return;
  if (order_ && order_->most_spare != peer::not_degraded) return defer(oid, peer::not_degraded);
  index_.remove_leftover(index);
  sweep_.found();
  if (index_.drops(index)) sweep_.open(oid);
}

// False: the sweep waits.
bool DiskRecovery::see_to(std::uint32_t index) {
  if (index_.drops(index)) return false;
  const Oid oid = Oid::data(context_.vid, index);
  if (lists_) {
    const auto finding = lists_->compare(oid);
    if (!skips(oid, finding) && !defers(oid)) touch(oid, finding == ReplicaLists::Finding::outranked);
    return true;
  }
  const ActingSet acting = context_.acting(oid);
  if (acting.size() >= context_.data_redundancy.data && !objects_.find(oid) &&
      context_.baseline.is_whole(oid, context_.data_redundancy.size(), acting)) {
    if (!inventory_ || !inventory_->covers(index)) inventory_.emplace(context_, index);
    waits_ = !inventory_->complete();
    if (waits_) return false;
    if (inventory_->all_have(acting, index)) {
      sweep_.found();
      return true;
    }
  }
  touch(oid);
  return true;
}

void DiskRecovery::touch(Oid oid, bool outranked) {
  replication::Object& object = objects_.get(oid);
  sweep_.found();
  // A version of this generation outranks every copy that peering does not see.
  if (outranked && !(object.ready && object.version.log_index() == context_.generation)) {
    object.doubts.outranked = true;
    objects_.demote(object);
  }
  // It may have stayed ready from an earlier generation, while a copy was damaged.
  if (order_ && has_stayed_ready(object, context_.generation) && !context_.shortfall.contains(oid))
    objects_.demote(object);
  if (is_ready(oid)) return;
  sweep_.open(oid);
  objects_.touch(object);
}

// Makes sure that it is known whether the object exists, or passes over what cannot exist. False: the sweep waits.
bool DiskRecovery::read_index(std::uint32_t index) {
  const Oid oid = Oid::index_object(context_.vid, index / limits::index_entries_per_object);
  const bool first = index % limits::index_entries_per_object == 0;
  waits_ = true;
  if (first) {
    replication::Object& entries = objects_.get(oid);
    // The next ones are asked for meanwhile: a large disk has thousands.
    const std::uint64_t last = (context_.state.find(context_.vid)->objects() - 1) / limits::index_entries_per_object;
    for (std::uint32_t next = oid.index(); next <= last && next <= oid.index() + budget_; ++next)
      objects_.touch(objects_.get(Oid::index_object(context_.vid, next)));
    if (entries.readers().empty()) return false;
    // Where nothing was ever written there is no index either. A large disk is mostly that. But the
    // entry of a copy may still be retried.
    if (entries.holds_nothing() &&
        !index_.copies().has_any(index, std::uint64_t{index} + limits::index_entries_per_object)) {
      sweep_.advance(limits::index_entries_per_object);
      waits_ = false;
      return true;
    }
  }
  if (!index_.load(ObjectMap::page_of(index))) return false;
  if (first) touch(oid);
  waits_ = false;
  return true;
}

bool DiskRecovery::walk_index(std::uint32_t index) {
  if (!read_index(index)) return false;
  if (sweep_.next() != index) return true;
  if (index_.may_have_own(index) && !see_to(index)) return false;
  if (!index_.may_have_own(index)) remove_if_trimmed(index);
  const std::uint32_t page = ObjectMap::page_of(index);
  std::uint64_t count = index_.has_none_in(page) ? ObjectMap::page_entries - index % ObjectMap::page_entries : 1;
  // Such a page may have tombstones.
  if (const Oid oid = Oid::data(context_.vid, index); lists_ && count > 1)
    count = std::clamp<std::uint64_t>(lists_->next({oid.value + 1}).value - oid.value, 1, count);
  sweep_.advance(count);
  return true;
}

// The index is read only for an object whose replicas differ. One that it has no entry for is left to the collector.
bool DiskRecovery::scan_listed_data(std::uint32_t index) {
  const Oid oid = Oid::data(context_.vid, index);
  if (const Oid next = lists_->next(oid); next != oid) {
    sweep_.advance(std::min(next.value - oid.value, context_.state.find(context_.vid)->objects() - index));
    return true;
  }
  if (!skips(oid, lists_->compare(oid))) {
    waits_ = !index_.load(ObjectMap::page_of(index));
    if (waits_ || (index_.may_have_own(index) && !see_to(index))) return false;
    if (!index_.may_have_own(index)) remove_if_trimmed(index);
  }
  sweep_.advance();
  return true;
}

void DiskRecovery::scan_listed_index(Oid oid) {
  // The walk of the data objects has peered the unlisted ones, unless those are outside the range.
  if (const Oid next = order_ && !lists_->exhaustive() ? oid : lists_->next(oid);
      next != oid || SD_BUG(scan_skips_index)) {
    next_index_object_ += std::clamp<std::uint64_t>(next.value - oid.value, 1, UINT32_MAX);
    return;
  }
  const auto finding = lists_->compare(oid);
  if (!skips(oid, finding)) touch(oid, finding == ReplicaLists::Finding::outranked);
  ++next_index_object_;
}

std::uint64_t DiskRecovery::data_end() const {
  return std::min(context_.state.find(context_.vid)->objects(), range_.end - first_position(context_.vid));
}

std::uint64_t DiskRecovery::index_end() const {
  const std::uint64_t objects = context_.state.find(context_.vid)->objects();
  const Position first = first_index_position(context_.vid);
  return std::min((objects - 1) / limits::index_entries_per_object + 1, std::max(range_.end, first) - first);
}

bool DiskRecovery::scanned() const {
  return sweep_.next() >= data_end() && (!compares_lists_ || next_index_object_ >= index_end());
}

void DiskRecovery::close_ended() {
  sweep_.close_if([&](Oid oid) {
    if (oid.is_data() && index_.drops(oid.index())) return false;  // its entry still names it
    if (is_ready(oid)) return true;
    if (!order_ || !objects_.give_up_on(oid)) return false;
    result_.left.include(ObjectRange::of(oid));
    return true;
  });
}

// It waits for an index, or for objects whose peering keeps failing. Other ranges may be luckier.
bool DiskRecovery::is_stalled() {
  const SweepProgress now = progress();
  bool copies = false;
  context_.ops.each([&](std::uint64_t, const replication::Op& op) {
    copies = copies || (op.kind == replication::Op::Kind::pull && op.object->doubts.retry_at == never);
  });
  const std::uint64_t steps = sweep_.next() + next_index_object_ + 2 * now.found - now.open;
  if (std::exchange(progress_, steps) != steps || copies || (lists_ && lists_->op() != 0)) progress_at_ = context_.now;
  return context_.now >= progress_at_ + scan_timeout;
}

void DiskRecovery::leave_the_rest() {
  sweep_.close_if([&](Oid oid) {
    result_.left.include(ObjectRange::of(oid));
    return true;
  });
  if (scanned()) return;
  const Position next = sweep_.next() < data_end() ? first_position(context_.vid) + sweep_.next()
                                                   : first_index_position(context_.vid) + next_index_object_;
  result_.left.include({next, range_.end});
  sweep_.advance(data_end() - std::min(sweep_.next(), data_end()));
  next_index_object_ = index_end();
}

// Goes past one object, or past a range in which there is none. False: the scan waits.
bool DiskRecovery::step() {
  const auto index = static_cast<std::uint32_t>(sweep_.next());
  if (!compares_lists_) return walk_index(index);
  const Oid oid = sweep_.next() < data_end()
                      ? Oid::data(context_.vid, index)
                      : Oid::index_object(context_.vid, static_cast<std::uint32_t>(next_index_object_));
  if (!lists_) lists_ = std::make_unique<ReplicaLists>(context_, range_);
  waits_ = !lists_->cover(oid);
  if (waits_) return false;
  SD_SOMETIMES(!lists_->exhaustive(), scan_walks_index);
  if (oid.is_data()) return lists_->exhaustive() ? scan_listed_data(index) : walk_index(index);
  scan_listed_index(oid);
  return true;
}

void DiskRecovery::go_on() {
  waits_ = false;
  if (sweep_.generation() != context_.generation) begin_sweep();
  close_ended();
  for (std::size_t steps = 0; !scanned() && sweep_.open_objects() < budget_ && steps < 4096; ++steps)
    if (!step()) return;
  // Without an order, the sweep keeps to the pace of `start` while clients use the disk.
  waits_ = order_ ? sweep_.open_objects() > 0 : sweep_.open_objects() >= budget_ && requests_.size() == 0;
  if (!scanned() || sweep_.open_objects() > 0 || (!order_ && index_.copies().any_old_unnamed())) return;
  const std::uint64_t request = requests_.insert_flush();
  sweep_.begin_flush(request);
  for (const auto& m : context_.placement.current().record.members) member_set::add_sorted(context_.dirty, m.id);
  flusher_.start_flush(request);
}

void DiskRecovery::on_reply() {
  if (waits_ && context_.now < until_) go_on();
}

SweepProgress DiskRecovery::progress() const {
  const auto* vdi = context_.state.find(context_.vid);
  const std::uint64_t objects = vdi ? vdi->objects() : 0;
  SweepProgress progress =
      sweep_.generation() == context_.generation ? sweep_.progress(objects) : SweepProgress{.end = objects};
  progress.waiting = context_.generation != 0 && context_.waited_in == context_.generation ? 1 : 0;
  return progress;
}

}  // namespace sd::volume_detail
