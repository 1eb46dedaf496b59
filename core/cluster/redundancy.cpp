#include "core/cluster/redundancy.hpp"

#include <algorithm>

#include "core/cluster/ancestor_fold.hpp"
#include "core/cluster/domains.hpp"
#include "core/cluster/min_copies.hpp"
#include "core/cluster/quota.hpp"

namespace sd::cluster {

namespace {

Redundancy weaker_of(Redundancy nearer, Redundancy further) {
  return further.parity < nearer.parity ? further : nearer;
}

bool may_hold_data(const Vdi& vdi) { return vdi.owner != 0; }

}  // namespace

Redundancy effective_redundancy(const State& state, const Vdi& vdi) {
  Redundancy weakest = requested_redundancy(vdi);
  for (const Vdi* each = state.find(vdi.parent); each; each = state.find(each->parent))
    if (may_hold_data(*each)) weakest = weaker_of(weakest, requested_redundancy(*each));
  return weakest;
}

WeaknessFinder weakness_finder(const State& state) {
  constexpr Redundancy no_data{1, UINT8_MAX};
  const std::vector<const Vdi*> kinds = state.kinds();
  const auto parity = [](const Vdi* vdi) { return requested_redundancy(*vdi).parity; };
  if (std::ranges::adjacent_find(kinds, std::ranges::not_equal_to(), parity) == kinds.end()) return {};
  return [ancestors = AncestorFold<Redundancy>(state, no_data)](const Vdi& vdi) mutable {
    const auto pass_on = [](const Vdi& entry, Redundancy shared) {
      return may_hold_data(entry) ? weaker_of(requested_redundancy(entry), shared) : shared;
    };
    const Redundancy weakest = weaker_of(requested_redundancy(vdi), ancestors.inherited_by(vdi, pass_on));
    return weakest != requested_redundancy(vdi) ? std::optional(weakest) : std::nullopt;
  };
}

std::map<Vid, Redundancy> weak_vdis(const State& state, Vid first, std::size_t most) {
  return find_entries(state, weakness_finder(state), first, most);
}

Vdi conversion_target(const State& state, const Vdi& vdi, const AlterVdi& alter, const Pool* pool) {
  const Vdi& newest = final_entry(state, vdi);
  Vdi target;
  target.pool = pool ? pool->id : newest.pool;
  const Redundancy usual = target.pool == newest.pool ? requested_redundancy(newest)
                                                      : default_redundancy(state, state.pools.at(target.pool));
  const bool named = alter.copies != 0 || alter.policy != 0;
  target.copies = named ? alter.copies : usual.size();
  target.policy = named ? alter.policy : usual.policy();
  return target;
}

Objection move_objection(const State& state, const Vdi& vdi, const Vdi& target) {
  if (target.pool == vdi.pool) return {};
  if (Objection no = arrival_objection(state, vdi, target.pool)) return no;
  const Pool& pool = state.pools.at(target.pool);
  const Redundancy wanted = requested_redundancy(target);
  if (Objection no = outage_objection(state, pool, wanted.size())) return no;
  // A node that is down keeps its place on the ring during the grace time.
  if (fewest_writers(pool_view(state.epochs.back(), pool.id), wanted.size()) >=
      min_replicas(wanted, spare_replicas(state, vdi)))
    return {};
  return {Status::not_enough_nodes, "nodes of pool " + in_quotes(pool.name) +
                                        " are down, so some objects could not be written with " + to_string(wanted) +
                                        "; start the missing nodes first"};
}

}  // namespace sd::cluster
