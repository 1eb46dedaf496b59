// Connects the OwnerPolicy to the fronts, the other nodes and the gateway.
#include <algorithm>

#include "core/node/node_impl.hpp"

namespace sd {

OwnerPolicy::Start Node::Impl::starter_of_moves(StreamEffects& fx) {
  return [this, &fx](const OwnerPolicy::Move& move) {
    if (!serving()) return false;
    shard_message::HandOver order{
        move.vdi.vid, move.to, move.pause_limit,
        "moving VDI " + move.vdi.full_name() + " to " + control.name_of(move.to) + ": " + std::string(move.reason)};
    const ShardIndex shard = router.map.shard_of(move.vdi);
    return shard == 0 ? vdis.hand_over(std::move(order), fx) : workers.hand_over(shard, std::move(order));
  };
}

void Node::Impl::move_vdis(Time now, Effects& fx) {
  const cluster::State& state = control.state();
  if (!owner_policy->due(now) || !serving() || state.level < owners_level) return;
  std::vector<Vid> attached = fronts.clients.open_vdis().age(state);
  each_clients([&](const ShardClients& each) { attached.insert(attached.end(), each.used.begin(), each.used.end()); });
  const OwnerPolicy::Effects round = owner_policy->run_round(now, attached, starter_of_moves(fx));
  for (const Vid vid : round.take) vdis.ask_for_ownership(*state.find(vid));
  for (const auto& [owner, used] : round.in_use)
    for (std::span rest(used); !rest.empty();) {
      const auto part = rest.first(std::min(rest.size(), peer::VdisInUse::max_vdis));
      outbox.messages.emplace_back(owner, peer::VdisInUse{{part.begin(), part.end()}});
      rest = rest.subspan(part.size());
    }
}

void Node::Impl::on_use(Vid vid, std::uint64_t known_as) {
  const cluster::State& state = control.state();
  if (state.level < owners_level || !owner_policy->on_request(vid)) return;
  const cluster::Vdi* vdi = state.disk(vid, known_as);
  if (vdi && vdi->owner != identity.id() && state.is_up(vdi->owner))
    outbox.messages.emplace_back(vdi->owner, peer::VdisInUse{{{vdi->vid, vdi->known_as}}});
}

void Node::Impl::on_vdis_in_use(Time now, NodeId from, const peer::VdisInUse& report, StreamEffects& fx) {
  const OwnerPolicy::Start start = starter_of_moves(fx);
  for (const auto& [vid, known_as] : report.vdis) owner_policy->on_use(now, from, vid, known_as, start);
}

}  // namespace sd
