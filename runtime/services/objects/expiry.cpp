#include "runtime/services/objects/expiry.hpp"

#include "runtime/services/objects/object_store.hpp"

namespace sd::http {

void Expiry::step(Fiber& fiber) {
  constexpr std::size_t expired_at_once = 1000;
  store::FreedList freed;
  store_.run(fiber, [&, now = store_.now()](catalog::Database& db) {
    for (const auto& [id, object] : store::expired_objects(db, now, expired_at_once)) {
      Bucket bucket;
      bucket.id = id;
      (void)store::delete_object(db, bucket, object.key, object.version, {}, {}, now, freed);
    }
  });
  store_.free(freed);
}

}  // namespace sd::http
