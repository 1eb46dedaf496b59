#include "core/volume/recovery.hpp"

namespace sd::volume_detail {

void DiskRecovery::start(std::size_t budget, Time until) {
  budget_ = budget;
  until_ = until;
  go_on();
}

void DiskRecovery::touch(Oid oid) {
  replication::Object& object = objects_.get(oid);
  sweep_.found();
  if (object.ready) return;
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
  if (sweep_.generation() != context_.generation) sweep_ = Sweep(context_.generation);
  sweep_.close_if([&](Oid oid) {
    const replication::Object* object = objects_.find(oid);
    return !object || object->ready;
  });
  const std::uint64_t objects = context_.state.find(context_.vid)->objects();
  for (std::size_t steps = 0; sweep_.next() < objects && sweep_.open_objects() < budget_ && steps < 4096; ++steps) {
    const auto index = static_cast<std::uint32_t>(sweep_.next());
    if (!read_index(index)) return;
    if (sweep_.next() != index) continue;
    if (index_.may_have_own(index)) touch(Oid::data(context_.vid, index));
    const std::uint32_t page = ObjectMap::page_of(index);
    sweep_.advance(index_.has_none_in(page) ? ObjectMap::page_entries - index % ObjectMap::page_entries : 1);
  }
  // While clients use the disk the sweep keeps to the pace of `start`.
  waits_ = sweep_.open_objects() >= budget_ && requests_.size() == 0;
  if (sweep_.next() < objects || sweep_.open_objects() > 0) return;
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
