// Reads the metadata of every object once after a start, so that the allocation of each is known (allocation.hpp).
//
// Nothing else needs the metadata of idle objects, so a store opens without it. The census reads it in small batches
// and pauses after each for as long as the batch took, which leaves the drive and the loop at least half of their time.
// It does not keep what it reads in the cache.
#pragma once
#include <boost/container/small_vector.hpp>

#include "core/store/object_cache.hpp"

namespace sd::store_detail {

class Census {
 public:
  Census(Context& context, ObjectCache& cache) : context_(context), cache_(cache) {}

  void on_opened() { left_ = cache_.entries().size(); }
  void start();  // harmless if it has started before
  void tick();
  Time next_deadline() const { return due_; }
  // The object's metadata was read, for whichever reason, and its queue has run.
  void on_load(Object& o);
  // About how many objects remain; 0 only if every allocation is known.
  std::uint64_t left() const { return left_; }

 private:
  void end_batch();

  Context& context_;
  ObjectCache& cache_;
  std::uint64_t left_ = 0;
  bool started_ = false;
  std::optional<ObjectKey> next_ = ObjectKey{};  // none: the batch in flight is the last
  Time due_ = never;
  Time batch_began_ = 0;
  bool drive_is_fast_ = true;
  boost::container::small_vector<std::uint32_t, 16> loading_;  // by Object::id
};

}  // namespace sd::store_detail
