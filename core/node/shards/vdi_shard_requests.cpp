// The path of a client's request from its front to the gateway: the VDI's limit, its fair share (core/qos), and its
// keeper (core/keeper).
#include "core/node/shards/vdi_shard.hpp"

namespace sd {

std::uint64_t VdiShard::submit(const front::Ticket& ticket, IoRequest&& io) {
  front::Ticket mine = ticket;
  mine.began = now_;
  mine.disk = io.created_index;
  counters_.on_request(mine, io);
  if (ticket.front && (io.kind == IoRequest::Kind::read || io.is_change())) uplink_.on_use(io.vid, io.created_index);
  const std::uint64_t number = tickets_.insert(mine);
  if (throttle_->applies_to(io))
    throttle_->submit(now_, {number, std::move(io)}, qos_fx_);
  else
    start_permitted(number, std::move(io));
  carry_limits();
  return number;
}

void VdiShard::start_permitted(std::uint64_t ticket, IoRequest&& io) {
  if (const std::uint64_t started = shares_->admit(now_, ticket, io, qos_fx_); started != 0)
    keepers_->submit(now_, started, std::move(io));
}

void VdiShard::on_done(IoDone&& done, StreamEffects& fx) {
  const bool whole = shares_->on_done(now_, done, qos_fx_);
  if (!qos_fx_.pieces.empty()) carry_limits();
  if (!whole) return;
  const auto ticket = tickets_.take(done.ticket);
  SD_ASSERT(ticket, "a request is answered once");
  counters_.on_answer(now_, *ticket, done.status);
  if (ticket->front)
    ticket->front->on_io(now_, *ticket, std::move(done), fx);
  else
    uplink_.on_checked(*ticket, std::move(done));
}

void VdiShard::abandon(const front::Requester& front, StreamId stream) {
  tickets_.each([&](std::uint64_t number, const front::Ticket& ticket) {
    if (ticket.front != &front || ticket.stream != stream) return;
    if (!throttle_->abandon(ticket.disk, number, qos_fx_))
      for (const std::uint64_t started : shares_->abandon(number, qos_fx_)) keepers_->abandon(started);
    carry_limits();
  });
}

void VdiShard::drop_throttled(const front::Requester& front, std::uint64_t id) {
  if (throttle_->waiting() == 0) return;
  tickets_.each([&](std::uint64_t number, const front::Ticket& ticket) {
    if (ticket.front == &front && ticket.id == id) throttle_->abandon(ticket.disk, number, qos_fx_);
  });
  carry_limits();
}

void VdiShard::follow_limits() {
  permits_->on_state(now_, serving_, qos_fx_);
  throttle_->tick(now_, qos_fx_);
  carry_limits();
}

void VdiShard::tick_limits() {
  permits_->tick(now_, qos_fx_);
  if (now_ >= tick_limits_at_) {
    tick_limits_at_ = now_ + housekeeping_interval * 9 / 10;  // there are ticks in between, too
    throttle_->tick(now_, qos_fx_);
    shares_->tick(now_, qos_fx_);
  }
  carry_limits();
}

bool VdiShard::on_permit_message(NodeId from, const peer::Message& message) {
  if (const auto* request = std::get_if<peer::PermitRequest>(&message))
    permits_->on_request(now_, from, *request, qos_fx_);
  else if (const auto* reply = std::get_if<peer::PermitReply>(&message))
    throttle_->on_reply(now_, *reply, qos_fx_);
  else
    return false;
  return true;
}

void VdiShard::carry_limits() {
  // A message to this node may append others.
  for (std::size_t next = 0; next < qos_fx_.messages.size();) {
    auto [to, message] = std::move(qos_fx_.messages[next++]);
    if (to != router_.self || !on_permit_message(to, message)) uplink_.send(to, std::move(message));
  }
  qos_fx_.messages.clear();
  for (auto& [ticket, io] : qos_fx_.permitted) start_permitted(ticket, std::move(io));
  qos_fx_.permitted.clear();
  for (const std::uint64_t known_as : qos_fx_.at_limit) shares_->on_limit_reached(now_, known_as);
  qos_fx_.at_limit.clear();
  for (auto& [ticket, io] : qos_fx_.pieces) keepers_->submit(now_, ticket, std::move(io));
  qos_fx_.pieces.clear();
  for (const std::uint64_t ticket : qos_fx_.dropped) keeper_fx_.done.push_back({ticket, Status::unavailable, {}});
  qos_fx_.dropped.clear();
  for (const Vid vid : qos_fx_.unowned)
    if (serving_) ask_for_ownership(*state_.find(vid));
  qos_fx_.unowned.clear();
}

}  // namespace sd
