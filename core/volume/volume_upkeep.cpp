// What a volume does apart from requests: it follows the cluster state, retries, recovers, and ends when it is idle.
#include <algorithm>

#include "core/base/limits.hpp"
#include "core/base/sim_bug.hpp"
#include "core/cluster/min_copies.hpp"
#include "core/volume/volume.hpp"

namespace sd {

using replication::Op;
using volume_detail::Io;

namespace {

constexpr Time tick_interval = milliseconds(250);
constexpr Time repeat_after = seconds(1);       // a request without a reply is retried
constexpr Time repeat_slow_after = seconds(3);  // ... one that may take long

}  // namespace

// --- Changes of the cluster state

void Volume::give_up() {
  owner_ = false;
  requests_.drop(Status::stale, *done_);
  recovery_.on_generation();
  flush_checks_.clear();
  audit_.abandon();
  context_.ops = SlotTable<Op>(context_.ops.last_use());
  objects_.clear();
  index_.clear();
  shared_reads_.clear();
  partial_writes_.clear();
  removals_.clear();
  ancestors_.clear();
  copies_to_flush_.clear();
  flushing_copies_ = false;
  flushes_.clear();
  check_.clear();
}

bool Volume::has_alarm(const cluster::Vdi& vdi) const {
  const std::uint64_t known_as = vdi.frozen != 0 && (!vdi.sealed || vdi.unflushed) ? vdi.frozen_from : vdi.known_as;
  return cluster::keeper_of(context_.state, known_as).alarm_at > context_.generation && !SD_BUG(remember_lost_entries);
}

// Most log entries do not concern the volume, and let it sleep.
void Volume::on_state(Time now, VolumeEffects& out) {
  if (!owner_) return;
  const cluster::State& state = context_.state;
  const auto* vdi = state.find(context_.vid);
  // A node that catches up with the log may find another entry under the number, without seeing this one go.
  const bool replaced = vdi && vdi->created_index != created_index_ && !SD_BUG(volume_outlives_entry);
  if (!vdi || vdi->deleting || vdi->owner != context_.self || replaced) return enter(now, out, [&] { give_up(); });
  ancestors_.on_state();
  audit_.on_state();
  is_held_catalog_ = cluster::is_held_catalog(state, *vdi);
  if (ancestors_.take_revision())
    enter(now, out, [&] {
      cached_.forget();
      shared_reads_.on_ancestors_revised();
    });
  // Likewise it may own the VDI again, without having seen another owner write to it.
  const bool regained = vdi->owner_since > context_.generation;
  const bool broken = regained || !context_.is_up(context_.self);
  if (broken) objects_.on_break();
  if (context_.unflushed.carries_any() && state.level >= ranges_level &&
      context_.history().front().record.log_index > context_.unflushed.carried_through())
    context_.unflushed.clear_carried();
  const std::uint64_t generation = state.generation(context_.vid);
  const std::uint8_t spare = cluster::spare_replicas(state, *vdi);
  const bool floor_lowered = spare < std::exchange(context_.spare_replicas, spare);
  if (generation == context_.generation && !awake_ && !has_trimmed()) return;
  enter(now, out, [&] {
    if (generation == context_.generation) {
      if (floor_lowered) objects_.on_serving();
    } else if (power_.on_generation() || std::max(state.forced_at, state.declared_at) > context_.generation ||
               has_alarm(*vdi) || (regained && !SD_BUG(index_outlives_owner))) {
      give_up();  // the stored index may differ from the one in memory
    } else {
      begin_generation(generation, std::exchange(at_ranges_level_, state.level >= ranges_level) && !broken &&
                                       state.member(context_.self)->changed_at <= context_.generation);
    }
  });
}

// `unbroken`: this node has served the VDI all the time, and the log tells which replicas have changed.
void Volume::begin_generation(std::uint64_t generation, bool unbroken) {
  const std::uint64_t before = std::exchange(context_.generation, generation);
  context_.unflushed.end_generation(before);
  context_.generation_since = context_.now;
  // The cache stays right as long as no acknowledged write can be lost.
  const auto keeps_all_writes = [&](Redundancy redundancy) {
    return cluster::fewest_intact(context_.state, context_.history(), redundancy) >=
           redundancy.data + context_.shortfall.most_lacking();
  };
  const bool concerned = context_.placement.current().record.log_index > before;
  if (!unbroken || (concerned && cached_.enabled() &&
                    (context_.is_clean() || !keeps_all_writes(context_.data_redundancy) ||
                     !keeps_all_writes(context_.other_redundancy))))
    cached_.forget();
  context_.told_without_room.clear();
  context_.told_below_floor = false;
  recovery_.on_generation();
  check_.on_generation();
  audit_.abandon();
  removals_.on_generation();
  shared_reads_.on_generation();
  objects_.on_generation(unbroken ? before : 0);
  index_.on_generation();
  run_checks();
  for (const std::uint64_t io : flushes_.on_generation()) on_synced(io);
}

void Volume::set_serving(Time now, bool serving, VolumeEffects& out) {
  if (serving == context_.serving) return;
  context_.serving = serving;
  if (!serving) {
    cached_.forget();
    return;
  }
  enter(now, out, [&] {
    index_.on_serving();
    objects_.on_serving();
  });
}

// --- Ticks and idling

bool Volume::is_busy() const {
  return context_.ops.size() > 0 || recovery_.open_objects() > 0 || !check_.idle() || !flush_checks_.idle() ||
         objects_.settling().wanted() || index_.wants_entries() || audit_.runs() || !context_.recorder.idle() ||
         !index_.footprint().idle();
}

bool Volume::rests() const {
  return !is_busy() && requests_.size() == 0 && context_.shortfall.empty() && !has_trimmed() &&
         context_.state.level >= listing_level && objects_.rests() && !index_.wants_pages();
}

bool Volume::prepare_to_end(Time now, VolumeEffects& out) {
  if (awake_ || !idle() || scans() || copying()) return false;  // a read from the cache file wakes no volume
  if (context_.dirty.empty() || SD_BUG(end_volume_unflushed)) return true;
  enter(now, out, [&] { settle(); });
  return false;
}

Time Volume::next_deadline() const {
  const Time next = next_tick_ == never ? 0 : next_tick_;
  return is_busy() || objects_.awaits_retry() ? next : std::max(next, context_.shortfall.next_deadline());
}

bool Volume::tick(Time now, VolumeEffects& out) {
  if (!owner_ || (next_tick_ != never && now < next_tick_)) return true;
  next_tick_ = now + tick_interval;
  enter(now, out, [&] {
    repeat_operations();
    objects_.tick();
    if (objects_.settling().wanted()) settle();
    index_.load_wanted();
    index_.enter_again();
    index_.drop_again();
    index_.footprint().tick();
    fill_one();
    run_checks();
  });
  return awake_ = !rests();
}

// One object for each tick, so that clients of the VDI come first.
void Volume::fill_one() {
  const auto index = filling_ ? std::nullopt : index_.copies().take_deep();
  if (!index) return;
  filling_ = true;
  admit_internal(IoRequest::Kind::fill, Op::Kind::fill, *index);
}

// Starts an operation on a whole data object, without a client request.
void Volume::admit_internal(IoRequest::Kind request, Op::Kind kind, std::uint32_t index) {
  Io io;
  io.kind = request;
  io.internal = true;
  io.parts_left = 1;
  Op op;
  op.kind = kind;
  op.cause.io = requests_.insert(std::move(io));
  op.cause.entry = index;
  op.length = limits::object_size;
  admit(context_.ops.insert(std::move(op)));
}

// Retries requests that have no reply. For writes, see ObjectLog::tick.
void Volume::repeat_operations() {
  std::vector<std::uint64_t> late_reads, late_receipts;
  context_.ops.each([&](std::uint64_t id, Op& op) {
    if (op.waiting_for.empty()) return;
    const Time age = context_.now - op.sent;
    if (age < (op.kind == Op::Kind::flush ? repeat_slow_after : repeat_after)) return;
    switch (op.kind) {
      case Op::Kind::read:
      case Op::Kind::write:
      case Op::Kind::zero:
      case Op::Kind::verify:
        // The timeout doubles with each retry, so that a large read on a slow link can finish.
        if ((op.kind == Op::Kind::read || op.reads_old_data()) && age >= repeat_after << std::min(op.repeats, 4u)) {
          ++op.repeats;
          late_reads.push_back(id);
        }
        return;
      case Op::Kind::query:
      case Op::Kind::establish: op.object->peering->repeat(op); return;
      case Op::Kind::settle: objects_.writes().repeat_settling(op); return;
      case Op::Kind::room: op.object->room.repeat(context_, op); return;
      case Op::Kind::flush: flushes_.send(id, op); return;
      case Op::Kind::inventory:
        if (auto* lists = flush_checks_.lists_of(id)) return lists->ask();
        if (auto* lists = audit_.lists_of(id)) return lists->ask();
        return recovery_.repeat_inventory();
      case Op::Kind::remains: audit_.repeat_remains(op); return;
      case Op::Kind::clear: index_.repeat_clear(id, op); return;
      case Op::Kind::check: check_.repeat(id, op); return;
      case Op::Kind::removal: removals_.repeat(op); return;
      case Op::Kind::receipts: late_receipts.push_back(id); return;
      default: return;
    }
  });
  for (const std::uint64_t id : late_reads) objects_.reads().retry(id);
  for (const std::uint64_t id : late_receipts)
    if (const Op* op = context_.ops.find(id)) objects_.repeat_receipts(*op->object);
}

// A flush commits pending strips. The volume starts one itself if no client does.
void Volume::settle() { start_flush(requests_.insert_flush()); }

// --- Recovery

bool Volume::recovered() const { return recovery_.done() && (context_.shortfall.empty() || SD_BUG(clean_while_short)); }

void Volume::recover(Time now, std::size_t budget, VolumeEffects& out) {
  used_at_ = now;
  if (!owner_ || recovery_.done() || recovery_.flushing()) return;
  enter(now, out, [&] { recovery_.start(budget, now + tick_interval); });
}

void Volume::remove_trimmed(Time now, VolumeEffects& out) {
  if (removals_.pending()) enter(now, out, [&] { removals_.allow(); });
}

}  // namespace sd
