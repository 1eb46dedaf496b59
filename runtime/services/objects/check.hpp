// The admin operations "check" and "repair" of one S3 catalog: docs/design/catalog.md.
#pragma once
#include "runtime/services/objects/object_store.hpp"

namespace sd::http {

// One step of bounded length. The reply has a "cursor" for the next request unless the check is complete.
services::Json check_catalog(Fiber& fiber, ObjectStore& store, const services::Json& request);
// After a salvage: deletes the objects whose rows are incomplete, and corrects counts and placements. The
// request may list "damaged_tables".
services::Json repair_catalog(Fiber& fiber, ObjectStore& store, const services::Json& request);

}  // namespace sd::http
