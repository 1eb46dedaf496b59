// The pool of a bucket. Outside the default pool, the bucket's "disk" setting names it:
//
//   .http.data.pool.POOL.REDUNDANCY.ID      REDUNDANCY is 3, 4-2, or 0 for the pool's
//
// The ID is random, so a name is never used twice, and a delayed deletion cannot hit a later VDI. It is empty until the
// bucket's catalog has chosen the VDI.
#pragma once
#include "runtime/services/host/host.hpp"
#include "runtime/services/objects/records.hpp"

namespace sd::http {

inline constexpr std::string_view pool_disk_prefix = ".http.data.pool.", default_pool_name = "default";

// For a bucket that is about to be created.
void choose_pool(Bucket& bucket, const services::Cluster::Storage& storage);
// Nothing for a setting of the default pool.
std::optional<services::Cluster::Storage> storage_of(std::string_view setting);
std::string pool_of(const Bucket& bucket);

// The default pool is the first. Throws Unavailable.
std::vector<std::string> pool_names(services::Fiber& fiber, services::Host& host);

}  // namespace sd::http
