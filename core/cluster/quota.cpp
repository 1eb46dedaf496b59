#include "core/cluster/quota.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/base/size_format.hpp"
#include "core/cluster/perform.hpp"
#include "core/cluster/target.hpp"

namespace sd::cluster {

namespace {

void add_to_its_pools(const State& state, const Vdi& vdi, std::uint64_t bytes, PoolBytes& sums) {
  const auto add = [&](PoolId pool) { sums[pool] += std::min(bytes, UINT64_MAX - sums[pool]); };
  add(vdi.pool);
  if (const Vdi* next = vdi.successor != 0 ? state.find(vdi.successor) : nullptr; next && next->pool != vdi.pool)
    add(next->pool);
}

}  // namespace

bool is_service_vdi(std::string_view name) {
  constexpr std::string_view prefixes[] = {".http.", ".fs.", ".save.", ".restore.", ".salvage.", ".import."};
  return std::ranges::any_of(prefixes, [&](std::string_view prefix) { return name.starts_with(prefix); });
}

std::uint64_t counted_bytes(const Vdi& vdi, std::string_view name) {
  if (is_in_trash(name) || name.starts_with(".mirror/")) return 0;
  return is_service_vdi(name) ? vdi.charged : vdi.size;
}

PoolBytes provisioned_bytes(const State& state) {
  PoolBytes sums;
  const auto add = [&](PoolId pool, __uint128_t bytes) {
    sums[pool] = static_cast<std::uint64_t>(std::min<__uint128_t>(sums[pool] + bytes, UINT64_MAX));
  };
  for (const auto& [pool, each] : state.lookup.pools)
    if (each.counted_bytes != 0) add(pool, each.counted_bytes);
  for (const Vid vid : state.converting()) {
    const Vdi& vdi = state.vdis.at(vid);
    if (const PoolId next = state.vdis.at(vdi.successor).pool; next != vdi.pool)
      add(next, counted_bytes(vdi, vdi.name));
  }
  return sums;
}

void add_growth(const State& state, const Vdi& vdi, std::uint64_t size, PoolBytes& needed) {
  if (size > vdi.size && !is_service_vdi(vdi.name)) add_to_its_pools(state, vdi, size - vdi.size, needed);
}

Objection quota_objection(const State& state, const PoolBytes& needed) {
  for (const auto& [id, bytes] : needed) {
    const Pool& pool = state.pools.at(id);
    if (pool.quota == 0 || bytes == 0 || SD_BUG(pool_ignores_quota)) continue;
    const std::uint64_t left = pool.quota - std::min(pool.quota, provisioned_bytes(state)[id]);
    if (bytes > left)
      return {Status::no_space, "this needs " + format_size(bytes) + " in pool " + in_quotes(pool.name) +
                                    ", which has " + format_size(left) + " left of its quota of " +
                                    format_size(pool.quota) + "; delete or move VDIs, or run `dog pool set " +
                                    pool.name + " --quota SIZE`"};
  }
  return {};
}

Objection rename_quota_objection(const State& state, const Vdi& vdi, std::string_view name) {
  const std::uint64_t after = counted_bytes(vdi, name);
  PoolBytes needed;
  add_to_its_pools(state, vdi, after - std::min(after, counted_bytes(vdi, vdi.name)), needed);
  return quota_objection(state, needed);
}

Objection growth_objection(const State& state, const Vdi& vdi, std::uint64_t size) {
  PoolBytes needed;
  add_growth(state, vdi, size, needed);
  return quota_objection(state, needed);
}

Objection new_vdi_objection(const State& state, std::string_view name, std::uint64_t size, PoolId pool) {
  return quota_objection(state, {{pool, is_service_vdi(name) ? 0 : size}});
}

Objection arrival_objection(const State& state, const Vdi& vdi, PoolId pool) {
  return quota_objection(state, {{pool, counted_bytes(vdi, vdi.name)}});
}

Objection charge_objection(const State& state, const Vdi& vdi, const Charge& charge) {
  if (!is_service_vdi(vdi.name) || charge.bytes > vdi.size)
    return {Status::invalid, "only the VDI of a service has a charge, of at most its size"};
  if (charge.force || charge.bytes <= vdi.charged) return {};
  PoolBytes needed;
  add_to_its_pools(state, vdi, charge.bytes - vdi.charged, needed);
  return quota_objection(state, needed);
}

}  // namespace sd::cluster
