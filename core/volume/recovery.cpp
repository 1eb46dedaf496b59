#include "core/volume/recovery.hpp"

namespace sd::volume_detail {

void DiskRecovery::start(std::size_t budget, Time until) {
  budget_ = budget;
  until_ = until;
  go_on();
}

void DiskRecovery::begin_sweep() {
  sweep_ = Sweep(context_.generation);
  inventory_.reset();
  renew_at_ = never;
  context_.baseline.on_sweep_begun();
}

void DiskRecovery::on_generation() {
  sweep_.close_all();
  inventory_.reset();
}

bool DiskRecovery::all_up() const {
  return std::ranges::all_of(context_.placement.current().record.members, &cluster::RingMember::up);
}

bool DiskRecovery::renews(Time now) {
  if (sweep_.generation() == context_.generation && !sweep_.done()) return true;
  if (!context_.baseline.has_changes()) return false;
  if (renew_at_ == never) renew_at_ = now + context_.limits.baseline_every;
  if (now < renew_at_ || context_.state.find(context_.vid)->objects() < context_.limits.baseline_objects || !all_up())
    return false;
  begin_sweep();
  return true;
}

void DiskRecovery::on_request_ended(std::uint64_t io, bool ok) {
  if (!sweep_.ends_with(io)) return;
  sweep_.on_flushed(ok);
  inventory_.reset();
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

// False: the sweep waits.
bool DiskRecovery::see_to(std::uint32_t index) {
  if (index_.drops(index)) return false;
  const Oid oid = Oid::data(context_.vid, index);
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

void DiskRecovery::touch(Oid oid) {
  replication::Object& object = objects_.get(oid);
  sweep_.found();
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
    // Where nothing was ever written there is no index either. A large disk is mostly that.
    if (entries.holds_nothing()) {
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

void DiskRecovery::go_on() {
  waits_ = false;
  if (sweep_.generation() != context_.generation) begin_sweep();
  sweep_.close_if([&](Oid oid) { return is_ready(oid); });
  const std::uint64_t objects = context_.state.find(context_.vid)->objects();
  for (std::size_t steps = 0; sweep_.next() < objects && sweep_.open_objects() < budget_ && steps < 4096; ++steps) {
    const auto index = static_cast<std::uint32_t>(sweep_.next());
    if (!read_index(index)) return;
    if (sweep_.next() != index) continue;
    if (index_.may_have_own(index) && !see_to(index)) return;
    const std::uint32_t page = ObjectMap::page_of(index);
    sweep_.advance(index_.has_none_in(page) ? ObjectMap::page_entries - index % ObjectMap::page_entries : 1);
  }
  // While clients use the disk the sweep keeps to the pace of `start`.
  waits_ = sweep_.open_objects() >= budget_ && requests_.size() == 0;
  if (sweep_.next() < objects || sweep_.open_objects() > 0 || index_.copies().any_old_unnamed()) return;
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
  if (sweep_.generation() != context_.generation) return {0, 0, 0, objects};
  return sweep_.progress(objects);
}

}  // namespace sd::volume_detail
