// What operators ask of the object store: `dog http` and `dog bucket`.
#pragma once
#include <memory>
#include <string_view>

#include "runtime/services/objects/object_store.hpp"

namespace sd::http {

services::Json administrate(Fiber& fiber, ObjectStore& store, const services::Json& request);

}  // namespace sd::http
