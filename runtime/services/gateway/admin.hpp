// What operators ask of the object store: `dog http` and `dog bucket`. A request is a JSON object whose "do" names what
// is wanted, sent to admin_path with the holder's secret; the answer is JSON, or a sentence under "error".
#pragma once
#include <memory>
#include <string_view>

#include "runtime/services/objects/object_store.hpp"

namespace sd::http {

inline constexpr std::string_view admin_path = "/_admin";

void administrate(Exchange& exchange, ObjectStore& store);

}  // namespace sd::http
