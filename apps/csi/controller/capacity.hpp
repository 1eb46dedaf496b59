// The free space of pools.
#pragma once
#include <map>
#include <mutex>

#include "apps/csi/controller/parameters.hpp"
#include "apps/csi/session.hpp"
#include "core/base/time.hpp"

namespace sd::csi {

client::PoolEntry pool_named(Session& session, const std::string& name);
// Refuses a volume that the pool's failure domains or quota do not allow.
void expect_to_fit(const client::PoolEntry& pool, const Parameters& wanted, std::uint64_t size);
v1::CapacityResponse get_capacity(const ClusterAccess& cluster, const v1::CapacityRequest& request);

// Refuses a pool that is missing, or in which writes would wait for space. The check asks every node of the
// pool, so a good result counts for a few seconds.
class SpaceCheck {
 public:
  void expect_space(Session& session, const std::string& pool);

 private:
  std::mutex mutex_;
  std::map<std::string, Time> good_until_;
};

}  // namespace sd::csi
