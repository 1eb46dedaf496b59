// The part of Peers that sends I/O around cut links (core/peer/detours.hpp).
#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/node/peers.hpp"

namespace sd {

// Voters, because a leader with a cut link hands over to its relay. A witness may be far away, so it comes last.
std::vector<NodeId> Peers::relays() const {
  const std::vector<NodeId>& voters = control_.raft().config().voters;
  const auto is_up = [&](NodeId id) { return control_.state().is_up(id); };
  const bool any_member = std::ranges::count_if(voters, is_up) < 2 || voters.size() < 3;
  std::vector<NodeId> relays;
  for (const bool last : {false, true})
    for (const auto& [id, member] : control_.state().members)
      if (member.up && id != identity_.id() && (member.witness || member.sidelined) == last &&
          (any_member || std::ranges::count(voters, id) != 0))
        relays.push_back(id);
  return relays;
}

void Peers::watch_links(Time now, StreamEffects& fx) {
  if (now < ping_at_ || control_.state().level < detours_level || SD_BUG(no_detours)) return;
  ping_at_ = now + ping_interval_;
  detours_.ping(relays(), [&](NodeId id) { return control_.state().member(id) != nullptr; }, level(), outbox_);
  const auto before = std::exchange(cut_links_, detours_.all());
  for (const auto& detour : cut_links_) {
    if (std::ranges::count(before, detour) == 0)
      fx.log.push_back({LogLine::Level::warning, "the link to " + control_.name_of(detour.to) +
                                                     " is cut; I/O goes through " + control_.name_of(detour.via)});
    control_.on_cut_link(now, detour.via);
  }
}

void Peers::take_detour(NodeId& to, peer::Message& message) {
  if (std::holds_alternative<peer::Ping>(message) || std::holds_alternative<peer::Relayed>(message)) return;
  const NodeId via = detours_.use(to);
  if (via == 0 || !peer::may_be_relayed(message)) return;
  message = peer::wrap(std::exchange(to, via), message, level());
}

void Peers::on_ping(NodeId from, NodeId via, const peer::Ping& ping) {
  const peer::Ping reply{true};
  if (ping.reply) {
    detours_.on_ping_reply(from, via);
  } else if (via == 0) {
    outbox_.messages.emplace_back(from, reply);
  } else {
    detours_.use(from);  // test the link from this side too
    outbox_.messages.emplace_back(via, peer::wrap(from, reply, level()));
  }
}

void Peers::on_relayed(Time now, NodeId sender, peer::Relayed&& relayed, StreamEffects& fx) {
  if (const NodeId to = relayed.to; to != identity_.id()) {
    if (std::exchange(relayed.from, sender) == 0) outbox_.messages.emplace_back(to, std::move(relayed));
    return;
  }
  auto message = peer::unwrap(relayed, can_);
  if (!message || relayed.from == identity_.id() || relayed.from == sender) return;
  if (const auto* ping = std::get_if<peer::Ping>(&*message)) return on_ping(relayed.from, sender, *ping);
  if (!control_.state().is_up(sender) || !detours_.accept(relayed.from, sender)) return;
  SD_SOMETIMES(true, io_relayed);
  peer::Hello origin;
  origin.node = relayed.from;
  sink_.on_message(now, origin, std::move(*message), fx);
}

}  // namespace sd
