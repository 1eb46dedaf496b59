#include "core/store/object_cache.hpp"

#include <bit>

#include "core/base/assert.hpp"
#include "core/store/layout.hpp"

namespace sd::store_detail {

// The objects of one VDI take consecutive hints, so they do not collide.
ObjectCache::Item*& ObjectCache::hint_of(ObjectKey key) {
  if (hints_.size() < entries_.size()) hints_.assign(std::bit_ceil(entries_.size()), nullptr);
  return hints_[(key.oid.value + (key.oid.value >> 32) * 0x9e3779b1) & (hints_.size() - 1)];
}

Entry* ObjectCache::find(ObjectKey key) {
  Item*& hint = hint_of(key);
  if (!hint || hint->first != key) {
    const auto at = entries_.find(key);
    if (at == entries_.end()) return nullptr;
    hint = &*at;
  }
  return &hint->second;
}

void ObjectCache::erase(ObjectKey key) {
  hint_of(key) = nullptr;
  entries_.erase(key);
}

Object& ObjectCache::allocate() {
  if (spare_.empty()) {
    objects_.push_back(std::make_unique<Object>());
    objects_.back()->id = static_cast<std::uint32_t>(objects_.size() - 1);
    return *objects_.back();
  }
  Object& o = *spare_.back();
  spare_.pop_back();
  return o;
}

Object& ObjectCache::activate(ObjectKey key, Entry& entry, bool replaying) {
  if (entry.object) {
    lru_remove(*entry.object);
    return *entry.object;
  }
  Object& o = allocate();
  entry.object = &o;
  o.key = key;
  o.entry = &entry;
  ++context_.counts.loaded_objects;
  context_.layout->load(o, replaying);
  return o;
}

std::uint64_t ObjectCache::files_to_create() const {
  std::uint64_t files = 0;
  for (const auto& o : objects_)
    if (o->entry && !o->entry->meta_file) files += inodes_per_object - o->entry->object_file;
  return files;
}

bool ObjectCache::on_load(Object& o, DiskDone&& done, bool replaying) {
  context_.layout->on_load(o, std::move(done), replaying);
  return o.loaded && !replaying;
}

void ObjectCache::lose_metadata(Object& o, bool silently) {
  o.meta = {};
  o.meta.torn = o.meta.incomplete = true;
  if (!silently)
    context_.notice("object " + to_string(o.key) + " has lost its metadata; it must be recovered from other nodes");
}

void ObjectCache::settle(Object& o) {
  if (o.lru.in || !o.idle()) return;
  if (!o.exists || o.load_status != Status::ok) {
    release(o);
    return;
  }
  lru_add(o);
  const std::uint32_t& counted = context_.has_extents() ? context_.counts.loaded_objects : idle_;
  while (idle_ > 0 && counted > context_.options.meta_cache) release(*oldest_);
}

void ObjectCache::set_was_loaded(bool all) {
  for (auto& [key, entry] : entries_) entry.was_loaded = all;
}

void ObjectCache::release(Object& o) {
  SD_ASSERT(o.frozen.overlay.empty() && o.current.empty() && o.queue.empty(), "only an idle object is forgotten");
  lru_remove(o);
  versions_.note(o);
  Entry& entry = *o.entry;
  entry.allocation = allocation_of(entry);
  entry.was_loaded = entry.was_loaded || !o.meta.torn;
  entry.object = nullptr;
  if (!o.exists && o.load_status == Status::ok && !entry.object_file && !entry.meta_file && !entry.stored) erase(o.key);
  const std::uint32_t id = o.id;
  std::destroy_at(&o);
  new (&o) Object;  // an assignment would write its 6 KB twice
  o.id = id;
  --context_.counts.loaded_objects;
  spare_.push_back(&o);
}

void ObjectCache::lru_add(Object& o) {
  o.lru = {newest_, nullptr, true};
  (newest_ ? newest_->lru.newer : oldest_) = &o;
  newest_ = &o;
  ++idle_;
}

void ObjectCache::lru_remove(Object& o) {
  if (!o.lru.in) return;
  (o.lru.older ? o.lru.older->lru.newer : oldest_) = o.lru.newer;
  (o.lru.newer ? o.lru.newer->lru.older : newest_) = o.lru.older;
  o.lru = {};
  --idle_;
}

std::string_view ObjectCache::check_state() const {
  if (idle_ > context_.options.meta_cache) return "only so many idle objects stay in memory";
  if (context_.counts.loaded_objects + spare_.size() != objects_.size()) return "an object is in use or spare";
  if (context_.counts.loaded_objects > entries_.size()) return "every object in memory has an entry";
  if ((idle_ == 0) != (oldest_ == nullptr) || (oldest_ == nullptr) != (newest_ == nullptr))
    return "idle objects are in line";
  for (const Object* o : {oldest_, newest_})
    if (o && (!o->lru.in || !o->idle() || !o->exists)) return "only idle objects may be forgotten";
  return {};
}

}  // namespace sd::store_detail
