// The path of a client's request from its front to the gateway: the VDI's limit, then its fair share (core/qos).
#include "core/node/node_impl.hpp"

namespace sd {

void Node::Impl::admit(Time now, std::uint64_t ticket, IoRequest&& io) {
  if (throttle->applies_to(io))
    throttle->submit(now, {ticket, std::move(io)}, qos_fx);
  else
    start_permitted(now, ticket, std::move(io));
  carry_qos(now);
}

void Node::Impl::start_permitted(Time now, std::uint64_t ticket, IoRequest&& io) {
  if (const std::uint64_t started = shares->admit(now, ticket, io, qos_fx); started != 0)
    gateway->submit(now, started, std::move(io), gateway_fx);
}

void Node::Impl::abandon(Time now, std::uint64_t known_as, std::uint64_t ticket) {
  if (!throttle->abandon(known_as, ticket, qos_fx))
    for (const std::uint64_t started : shares->abandon(ticket, qos_fx)) gateway->abandon(started, gateway_fx);
  carry_qos(now);
}

void Node::Impl::Fronts::drop_throttled(std::uint64_t ticket) {
  if (const front::Ticket* known = tickets_.find(ticket)) node_.throttle->abandon(known->disk, ticket, node_.qos_fx);
  node_.carry_qos(node_.now_);
}

void Node::Impl::follow_limits(Time now) {
  permits->on_state(now, serving, qos_fx);
  throttle->tick(now, qos_fx);
  carry_qos(now);
}

void Node::Impl::tick_qos(Time now) {
  permits->tick(now, qos_fx);
  if (now >= due.qos) {
    due.qos = now + milliseconds(90);  // housekeeping wakes the node every 100 ms, and at times in between
    throttle->tick(now, qos_fx);
    shares->tick(now, qos_fx);
  }
  carry_qos(now);
}

void Node::Impl::on_qos_message(Time now, NodeId from, const peer::Message& message) {
  if (const auto* request = std::get_if<peer::PermitRequest>(&message))
    permits->on_request(now, from, *request, qos_fx);
  else if (const auto* reply = std::get_if<peer::PermitReply>(&message))
    throttle->on_reply(now, *reply, qos_fx);
  else if (const auto* report = std::get_if<peer::QuietVdis>(&message))
    shares->on_report(now, from, *report);
}

void Node::Impl::carry_qos(Time now) {
  // A message to this node may append others.
  for (std::size_t next = 0; next < qos_fx.messages.size();) {
    auto [to, message] = std::move(qos_fx.messages[next++]);
    if (to == identity.id())
      on_qos_message(now, to, message);
    else
      outbox.messages.emplace_back(to, std::move(message));
  }
  qos_fx.messages.clear();
  for (auto& [ticket, io] : qos_fx.permitted) start_permitted(now, ticket, std::move(io));
  qos_fx.permitted.clear();
  for (const std::uint64_t known_as : qos_fx.at_limit) shares->on_limit_reached(now, known_as);
  qos_fx.at_limit.clear();
  for (auto& [ticket, io] : qos_fx.pieces) gateway->submit(now, ticket, std::move(io), gateway_fx);
  qos_fx.pieces.clear();
  for (const std::uint64_t ticket : qos_fx.dropped) gateway_fx.done.push_back({ticket, Status::unavailable, {}});
  qos_fx.dropped.clear();
  for (const Vid vid : qos_fx.unowned)
    if (serving) gateway->ask_for_ownership(now, *control.state().find(vid), gateway_fx);
  qos_fx.unowned.clear();
}

}  // namespace sd
