// Connects the OwnerPolicy to the fronts, the other nodes and the gateway.
#include <algorithm>

#include "core/node/node_impl.hpp"

namespace sd {

OwnerPolicy::Start Node::Impl::starter_of_moves(Time now, StreamEffects& fx) {
  return [this, now, &fx](const OwnerPolicy::Move& move) {
    if (!serving || !gateway->hand_over(now, move.vdi.vid, move.to, move.pause_limit, gateway_fx)) return false;
    log(fx, LogLine::Level::info,
        "moving VDI " + move.vdi.full_name() + " to " + control.name_of(move.to) + ": " + std::string(move.reason));
    return true;
  };
}

void Node::Impl::move_vdis(Time now, Effects& fx) {
  const cluster::State& state = control.state();
  if (!owner_policy->due(now) || !serving || state.level < owners_level) return;
  std::vector<Vid> attached = fronts.clients.open_vdis().age(state);
  for (const front::NbdFront::Attachment& each : fronts.nbd.attachments())
    if (const cluster::Vdi* vdi = state.find(std::string_view(each.disk))) attached.push_back(vdi->vid);
  fronts.guests.list_used_vdis(attached);
  const OwnerPolicy::Effects round = owner_policy->run_round(now, attached, starter_of_moves(now, fx));
  for (const Vid vid : round.take) gateway->ask_for_ownership(now, *state.find(vid), gateway_fx);
  for (const auto& [owner, vdis] : round.in_use)
    for (std::span rest(vdis); !rest.empty();) {
      const auto part = rest.first(std::min(rest.size(), peer::VdisInUse::max_vdis));
      outbox.messages.emplace_back(owner, peer::VdisInUse{{part.begin(), part.end()}});
      rest = rest.subspan(part.size());
    }
}

void Node::Impl::report_first_use(const IoRequest& io) {
  const cluster::State& state = control.state();
  if (state.level < owners_level || !owner_policy->on_request(io.vid)) return;
  const cluster::Vdi* vdi = state.disk(io.vid, io.created_index);
  if (vdi && vdi->owner != identity.id() && state.is_up(vdi->owner))
    outbox.messages.emplace_back(vdi->owner, peer::VdisInUse{{{vdi->vid, vdi->known_as}}});
}

void Node::Impl::on_vdis_in_use(Time now, NodeId from, const peer::VdisInUse& report, StreamEffects& fx) {
  const OwnerPolicy::Start start = starter_of_moves(now, fx);
  for (const auto& [vid, known_as] : report.vdis) owner_policy->on_use(now, from, vid, known_as, start);
}

}  // namespace sd
