// Commands for the cluster as a whole.
#include <algorithm>

#include "core/cluster/copy_limit.hpp"
#include "core/cluster/domains.hpp"
#include "core/cluster/perform.hpp"

namespace sd::cluster {

std::expected<Vdi, Status> redundancy_for(const State& state, std::uint8_t wanted, std::uint8_t code, PoolId pool) {
  if (wanted > limits::max_copies || (code != 0 && !is_coded_policy(code))) return std::unexpected(Status::invalid);
  const Redundancy usual = default_redundancy(state, state.pools.at(pool));
  Vdi vdi;
  vdi.pool = pool;
  vdi.policy = code != 0 ? code : wanted == 0 ? usual.policy() : std::uint8_t{0};
  vdi.copies = vdi.policy != 0 ? Redundancy::of_policy(vdi.policy).size() : wanted == 0 ? usual.size() : wanted;
  // A member that is away for a while leaves its slot vacant; that is no reason to refuse a disk.
  if (vdi.copies > most_replicas(state, state.pools.at(pool), vdi.policy))
    return std::unexpected(Status::not_enough_nodes);
  return vdi;
}

Result perform(State& state, std::uint64_t index, const Format& format) {
  if (format.tree && state.level_when_formatted() < tree_level) return {Status::not_supported};
  if (state.formatted && !format.force) return {Status::exists};
  if (const Objection no = format_objection(state)) return {no.status};
  const std::size_t zones = count_domains(state.members, all_nodes_by_zone(), &Member::up);
  if (format.policy != 0 && !is_coded_policy(format.policy)) return {Status::invalid};
  const std::size_t wanted = format.policy != 0   ? Redundancy::of_policy(format.policy).size()
                             : format.copies == 0 ? std::min<std::size_t>(3, zones)
                                                  : format.copies;
  if (wanted == 0 || wanted > limits::max_copies) return {zones == 0 ? Status::not_enough_nodes : Status::invalid};
  if (wanted > zones) return {Status::not_enough_nodes};
  perform(state, index, RaiseLevel{state.level_when_formatted()});
  state.formatted = true;
  state.tree = format.tree;
  state.shut_down = false;
  state.uuid = format.uuid;
  state.copies = static_cast<std::uint8_t>(wanted);
  state.policy = format.policy;
  state.min_copies = 0;
  // What an earlier format left is removed in the background; until then its numbers stay taken, so nothing old can
  // show through.
  for (auto& [vid, vdi] : state.vdis)
    if (!vdi.deleting) begin_deleting(state, vdi);
  state.grants.clear();
  state.holders.clear();
  state.pins.clear();
  state.attachments_version += std::exchange(state.attachments, {}).size();
  state.attributes.clear();
  state.groups.clear();
  state.barriers.clear();
  state.schedules.clear();
  state.trash = {0, state.trash.last_id, {}};
  state.mirrors = {};
  state.io_limits.clear();
  state.keepers.clear();
  state.mutes.clear();
  state.invitations.clear();
  reset_pools(state, index);
  return {};
}

Result perform(State& state, std::uint64_t, const Shutdown&) {
  state.shut_down = true;
  return {};
}

Result perform(State& state, std::uint64_t index, const RaiseLevel& raise) {
  if (raise.level < state.level) return {Status::invalid};
  if (raise.level > state.possible_level()) return {Status::not_enough_nodes};
  if (raise.level == state.level) return {};
  if (state.level < ranges_level && raise.level >= ranges_level) split_history(state);
  if (state.level < coded_blocks_level && raise.level >= coded_blocks_level)
    for (auto& [vid, vdi] : state.vdis) vdi.whole_pieces = vdi.policy != 0;
  state.level = raise.level;
  state.level_since = index;
  note_event(state, "the cluster is at format level " + std::to_string(state.level));
  return {};
}

// Every member must be able to speak with a key, or the others would not hear it any more.
Result perform(State& state, std::uint64_t index, const Secure& command) {
  if (command.on)
    for (const auto& [id, member] : state.members)
      if (!member.has_keys) return {Status::invalid};
  state.secure = command.on;
  state.access_index = index;
  return {};
}

Result perform(State& state, std::uint64_t, const SwitchRecovery& command) {
  state.recovery_off = !command.enabled;
  return {};
}

Result perform(State& state, std::uint64_t, const SetThrottle& set) {
  state.recovery_rates = set.rates;
  return {};
}

Result perform(State& state, std::uint64_t, const SetScrubPeriod& set) {
  if (state.level < scrub_level) return {Status::not_supported};
  state.scrub_period_s = set.seconds;
  return {};
}

Result perform(State& state, std::uint64_t, const MarkScrub& mark) {
  if (state.level < scrub_level) return {Status::not_supported};
  if (!state.member(mark.id)) return {Status::not_found};
  state.scrubs[mark.id] = mark.position;
  return {};
}

Result perform(State& state, std::uint64_t, const SetGrace& set) {
  state.grace_ms = set.milliseconds;
  return {};
}

Result perform(State& state, std::uint64_t, const AlterDefault& alter) {
  if (!state.formatted) return {Status::not_formatted};
  if (alter.copies == 0 && alter.policy == 0) return {Status::invalid};
  if (alter.grows && state.level < operations_level) return {Status::not_supported};
  if (alter.grows && (alter.policy != 0 || alter.copies > limits::max_copies)) return {Status::invalid};
  const auto wanted = redundancy_for(state, alter.grows ? 1 : alter.copies, alter.policy);
  if (!wanted) return {wanted.error()};
  state.copies = alter.grows ? alter.copies : wanted->copies;
  state.policy = wanted->policy;
  Pool& pool = state.pools.at(default_pool);
  if (alter.grows || pool.copy_limit != 0) limit_copies_to_domains(state, pool);
  return {};
}

}  // namespace sd::cluster
