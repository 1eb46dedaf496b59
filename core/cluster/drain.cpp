#include "core/cluster/drain.hpp"

#include <algorithm>

#include "core/cluster/domains.hpp"

namespace sd::cluster {

DomainShortage shortage_without(const State& state, const Member& member, bool with_fewer_copies) {
  DomainShortage worst;
  if (!state.formatted || !member.placed) return worst;  // it has no data to move
  const auto stays = [&](const Member& other) { return other.id != member.id && is_storage_node(state, other); };
  const auto takes = [&](const Member& other) { return other.id != member.id && other.up && other.has_share(); };
  for (const auto& [id, each] : state.pools) {
    if (!is_in_pool(each, member)) continue;
    Pool pool = each;
    if (with_fewer_copies)
      pool.copy_limit = static_cast<std::uint8_t>(
          std::clamp<std::size_t>(count_domains(state.members, pool, stays), 1, limits::max_copies));
    const std::size_t left = count_domains(state.members, pool, takes), needed = domains_needed(state, pool);
    if (needed > left + worst.domains) worst = {&each, needed - left};
  }
  return worst;
}

bool is_vote_spare(const State& state, std::span<const NodeId> voters, NodeId id) {
  const auto can_vote = [&](const auto& each) {
    return is_kept(each.second) && std::ranges::count(voters, each.first) == 0;
  };
  const auto stays = [&](NodeId voter) { return voter != id && state.member(voter) && is_kept(*state.member(voter)); };
  return voters.size() % 2 == 1 && std::ranges::none_of(state.members, can_vote) &&
         2 * std::ranges::count_if(voters, stays) > std::ssize(voters);
}

bool has_successors(const State& state, const Member& member) {
  const auto takes = [&](const Member& other) { return other.id != member.id && other.has_share(); };
  return std::ranges::all_of(state.pools, [&](const auto& each) {
    return !is_in_pool(each.second, member) || count_domains(state.members, each.second, takes) > 0;
  });
}

}  // namespace sd::cluster
