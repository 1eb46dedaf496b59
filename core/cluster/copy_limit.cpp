#include "core/cluster/copy_limit.hpp"

#include <algorithm>

#include "core/cluster/degradation.hpp"
#include "core/cluster/domains.hpp"
#include "core/cluster/min_copies.hpp"

namespace sd::cluster {

static std::size_t copies_asked_for(const State& state, const Pool& pool) {
  const Vdi* widest = widest_entry(state, pool.id);
  return std::max<std::size_t>(default_redundancy(state, pool).size(), widest ? widest->copies : 0);
}

Redundancy expected_redundancy(const Pool& pool, Redundancy requested) {
  if (pool.copy_limit == 0 || requested.coded()) return requested;
  return Redundancy::copies(std::min(requested.size(), pool.copy_limit));
}

Redundancy expected_redundancy(const State& state, PoolId pool, Redundancy requested) {
  const auto at = state.pools.find(pool);
  return at == state.pools.end() ? requested : expected_redundancy(at->second, requested);
}

std::size_t most_replicas(const State& state, const Pool& pool, std::uint8_t policy) {
  const std::size_t domains = count_domains(state.members, pool, [](const Member&) { return true; });
  return pool.copy_limit == 0 || policy != 0 ? domains : std::max(domains, copies_asked_for(state, pool));
}

void limit_copies_to_domains(State& state, Pool& pool) {
  std::size_t domains = storage_domains(state, pool.id);
  if (pool.copy_limit != 0)
    domains = std::min(domains, std::max<std::size_t>(pool.copy_limit, usable_zones(state, pool)));
  pool.copy_limit = domains < copies_asked_for(state, pool) ? static_cast<std::uint8_t>(domains) : 0;
}

void raise_copy_limits(State& state) {
  for (auto& [id, pool] : state.pools)
    if (pool.copy_limit != 0 && usable_zones(state, pool) > pool.copy_limit) limit_copies_to_domains(state, pool);
}

}  // namespace sd::cluster
