#include "sim/io_path/network.hpp"

#include <algorithm>

namespace sd::sim::io_path {

std::string kind_of(const cluster::State& state, const peer::ObjectRequest& request) {
  std::string kind = name_of(request.op);
  if (request.op != peer::ObjectRequest::Op::flush)
    kind += request.blocks ? " blocks" : request.oid.is_data() ? " data" : " index";
  if (request.op == ObjectOp::write && request.length == 0) return "record";
  const cluster::Vdi* vdi = state.find(request.vid);
  if (request.asker == peer::Asker::collector) return kind + " for collector";
  if (request.origin != Origin{}) return kind + " for guest";
  if (vdi && vdi->predecessor != 0) return kind + " of successor";
  if (vdi && vdi->frozen != 0) return kind + (vdi->hidden ? " of deleted snapshot" : " of snapshot");
  return kind;
}

std::string kind_of(const cluster::State& state, const peer::Message& message) {
  if (const auto* request = std::get_if<peer::ObjectRequest>(&message)) return kind_of(state, *request);
  if (const auto* forwarded = std::get_if<peer::GatewayRequest>(&message)) {
    const cluster::Vdi* vdi = state.find(forwarded->vid);
    const char* whom = forwarded->of_heir        ? " to deleted snapshot"
                       : vdi && vdi->frozen != 0 ? " to snapshot"
                       : vdi && vdi->successor != 0 && forwarded->offset / limits::object_size < vdi->moved
                           ? " to successor"
                           : "";
    return "forward " + std::to_string(static_cast<int>(forwarded->op)) + whom;
  }
  if (std::holds_alternative<peer::GatewayReply>(message)) return "forward reply";
  return "message " + std::to_string(message.index());
}

std::string describe(const Packet& packet) {
  return std::to_string(packet.from) + "->" + std::to_string(packet.to) + " " + describe(packet.message);
}

void Network::begin_episode() {
  rarity_.fade();
  snags_.begin_episode();
  slow_ = context_.one_in(2) ? context_.below(held_.size()) : 0;
  if (context_.plan.retries && context_.now >= jam_.until && context_.one_in(3)) {
    jam_ = {"forward reply", context_.below(held_.size()), 0, true};
    jam_.until = context_.now + context_.random.below(seconds(10));
  }
}

void Network::send(Packet&& packet, const std::string& kind, const std::function<void(const Packet&)>& on_snag) {
  const Snags::Verdict snag = snags_.judge(packet, kind);
  if (snag.begins) context_.trace("net", [&] { return "snag: " + describe(packet); });
  if (snag.begins) on_snag(packet);
  // A write that has overtaken another is refused, and must be resent like a lost one.
  if (const auto* reply = std::get_if<peer::ObjectReply>(&packet.message); reply && reply->status == Status::behind)
    last_loss_ = context_.now;
  if (context_.plan.repeats && !context_.calm) stray(packet);
  if (snag.not_before == never) {
    lose(packet);
  } else if (snag.not_before > context_.now) {
    packet.not_before = snag.not_before;
    packets_.push_back(std::move(packet));
  } else {
    transmit(std::move(packet), kind);
  }
}

// As if the node had taken the receiver's address. That can only harm an earlier request which is on its way there.
void Network::stray(const Packet& packet) {
  const auto is_forwarded = [](const Packet& each) {
    return std::holds_alternative<peer::GatewayRequest>(each.message);
  };
  if (!is_forwarded(packet)) return;
  const auto earlier = std::ranges::find_if(packets_, [&](const Packet& each) {
    return is_forwarded(each) && each.from == packet.from && each.to != packet.to;
  });
  if (earlier != packets_.end()) packets_.push_back({packet.from, earlier->to, packet.message});
}

void Network::lose(const Packet& packet) {
  last_loss_ = context_.now;
  context_.trace("net", [&] { return "lost: " + describe(packet); });
}

void Network::transmit(Packet&& packet, const std::string& kind) {
  const Plan& plan = context_.plan;
  TraceHash picked;
  picked.fold(salt_);
  for (const char letter : kind) picked.fold(static_cast<unsigned char>(letter));
  context_.hash.fold(picked.value());
  const auto strikes = [&](bool planned, unsigned shift) {
    return planned && !context_.calm && context_.one_in((picked.value() >> shift) % 8 == 0 ? 3 : 100);
  };
  if (plan.jams && !context_.calm && context_.now >= jam_.until && context_.one_in(8 * rarity_.count(kind))) {
    jam_ = {kind, packet.to, context_.now + context_.some_time(seconds(12))};
    jam_.loses = context_.one_in(3);
  }
  const bool jammed = context_.now < jam_.until && (packet.to == jam_.to || jam_.to == 0) && kind == jam_.kind;
  if (packet.to == slow_ && !context_.calm) packet.not_before = context_.now + 1;
  if (jammed) packet.not_before = jam_.until;
  if ((jammed && jam_.loses) || strikes(plan.losses, 0)) return lose(packet);
  if (strikes(plan.repeats, 8))
    packets_.emplace_back(packet).not_before = context_.one_in(3) ? 0 : context_.now + context_.some_time(seconds(10));
  if (strikes(plan.delays, 16)) packet.not_before = context_.now + context_.some_time(seconds(6));
  packets_.push_back(std::move(packet));
  if (plan.repeats) echo(packets_.back());
}

// A repeated request does harm only if its object has changed since. So it comes with a later request of another kind.
void Network::echo(Packet packet) {
  constexpr std::size_t remembered = 64;
  const auto* request = std::get_if<peer::ObjectRequest>(&packet.message);
  if (!request || request->op == ObjectOp::read || request->op == ObjectOp::flush || !request->oid.is_data()) return;
  std::erase_if(sent_, [&](const Packet& each) { return each.not_before + seconds(10) < context_.now; });
  for (const Packet& earlier : sent_) {
    const auto& old = std::get<peer::ObjectRequest>(earlier.message);
    const bool is_routine = is_change(old) && old.previous != Version{};
    const unsigned odds = is_routine ? 32 : request->op == ObjectOp::collect ? 2 : 6;
    if (!context_.calm && earlier.to == packet.to && old.oid == request->oid && old.generation == request->generation &&
        old.op != request->op && context_.one_in(odds))
      packets_.emplace_back(earlier).not_before = context_.now + context_.below(2);
  }
  if (is_change(*request) && request->previous != Version{} && !context_.one_in(2)) return;
  if (sent_.size() == remembered) sent_.pop_front();
  sent_.emplace_back(std::move(packet)).not_before = context_.now;
}

std::size_t Network::count_ready() {
  ready_.clear();
  for (std::size_t i = 0; i < packets_.size(); ++i) {
    const Packet& packet = packets_[i];
    if (context_.now >= std::max({packet.not_before, held_[packet.to].incoming, held_[packet.from].outgoing}))
      ready_.push_back(i);
  }
  return ready_.size();
}

Packet Network::take(std::size_t number) {
  std::size_t at = ready_[number];
  if (!context_.plan.reorders || context_.calm)
    at = *std::ranges::find_if(ready_, [&](std::size_t i) {
      return packets_[i].from == packets_[at].from && packets_[i].to == packets_[at].to;
    });
  Packet packet = std::move(packets_[at]);
  packets_.erase(packets_.begin() + static_cast<std::ptrdiff_t>(at));
  return packet;
}

void Network::hold(NodeId node, Time until, bool outgoing_too) {
  held_[node].incoming = std::max(held_[node].incoming, until);
  if (outgoing_too) held_[node].outgoing = std::max(held_[node].outgoing, until);
}

void Network::release_delayed() {
  for (Packet& packet : packets_)
    if (packet.not_before > context_.now && context_.one_in(2)) packet.not_before = 0;
}

}  // namespace sd::sim::io_path
