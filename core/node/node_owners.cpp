// Connects the OwnerPolicy to the fronts, the other nodes and the gateway.
#include <algorithm>

#include "core/node/node_impl.hpp"

namespace sd {

void Node::Impl::move_vdis(Time now, Effects& fx) {
  const cluster::State& state = control.state();
  if (!owner_policy->due(now) || !serving || state.level < owners_level) return;
  std::vector<Vid> attached = fronts.clients.open_vdis().age(state);
  for (const front::NbdFront::Attachment& each : fronts.nbd.attachments())
    if (const cluster::Vdi* vdi = state.find(std::string_view(each.disk))) attached.push_back(vdi->vid);
  fronts.guests.list_used_vdis(attached);
  const OwnerPolicy::Effects round = owner_policy->run_round(now, attached, [&](const OwnerPolicy::Move& move) {
    if (!gateway->hand_over(now, move.vdi.vid, move.to, move.pause_limit, gateway_fx)) return false;
    log(fx, LogLine::Level::info,
        "moving VDI " + move.vdi.full_name() + " to " + control.name_of(move.to) + ": " + std::string(move.reason));
    return true;
  });
  for (const Vid vid : round.take) gateway->ask_for_ownership(now, *state.find(vid), gateway_fx);
  for (const auto& [owner, vdis] : round.in_use)
    for (std::span rest(vdis); !rest.empty();) {
      const auto part = rest.first(std::min(rest.size(), peer::VdisInUse::max_vdis));
      outbox.messages.emplace_back(owner, peer::VdisInUse{{part.begin(), part.end()}});
      rest = rest.subspan(part.size());
    }
}

void Node::Impl::on_vdis_in_use(Time now, NodeId from, const peer::VdisInUse& report) {
  for (const auto& [vid, known_as] : report.vdis) owner_policy->on_use(now, from, vid, known_as);
}

}  // namespace sd
