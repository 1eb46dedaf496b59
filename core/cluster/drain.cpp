#include "core/cluster/drain.hpp"

#include "core/cluster/domains.hpp"

namespace sd::cluster {

DomainShortage shortage_without(const State& state, const Member& member) {
  DomainShortage worst;
  if (!state.formatted || !member.placed) return worst;  // it has no data to move
  const auto stays = [&](const Member& other) { return other.id != member.id && other.up && other.has_share(); };
  for (const auto& [id, pool] : state.pools) {
    if (!is_in_pool(pool, member)) continue;
    const std::size_t left = count_domains(state.members, pool, stays), needed = domains_needed(state, pool);
    if (needed > left + worst.domains) worst = {&pool, needed - left};
  }
  return worst;
}

}  // namespace sd::cluster
