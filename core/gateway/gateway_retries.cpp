// The gateway's part in applying each change exactly once (docs/design/retries.md): what it tells owners about its
// clients' changes, and what it waits for as an owner.
#include <algorithm>

#include "core/base/erase_some.hpp"
#include "core/base/sim_bug.hpp"
#include "core/gateway/gateway.hpp"

namespace sd {

namespace {
constexpr Time horizon_query_interval = milliseconds(500);
}  // namespace

// --- As the client's node

peer::ObjectReply Gateway::reply_to(const peer::ObjectRequest& request) {
  using Asked = peer::ObjectRequest::Op;
  peer::ObjectReply reply = peer::addressed_reply(request);
  reply.generation = request.generation;
  if (request.op == Asked::unnamed) {
    const cluster::Vdi* vdi = state_.find(request.vid);
    const auto at = volumes_.find(request.vid);
    if (!vdi || vdi->owner != self_ || state_.generation(request.vid) != request.generation ||
        (at != volumes_.end() && at->second->may_name_old_objects()))
      reply.status = Status::busy;
    return reply;
  }
  const std::uint32_t object = request.oid.index();
  const std::uint64_t begin = std::uint64_t{object} * limits::object_size;
  // Of any VDI: a snapshot or a conversion may have given the request to another entry than the one that asks.
  pending_.each([&](std::uint64_t, Pending& p) {
    if (!p.is_own_change()) return;
    const std::uint64_t number = p.request.origin.number;
    if (request.op == Asked::in_flight && number <= request.origin.number) reply.status = Status::busy;
    if (p.abandoned || !p.request.overlaps(begin, begin + limits::object_size)) return;
    for (std::size_t i = 0; i < request.have.size(); ++i) {
      if (request.have[i] != number) continue;
      if (request.op == Asked::keep_receipts) p.receipts.insert(object);
      reply.receipts.unanswered |= 1u << i;
      if (p.receipts.contains(object)) reply.receipts.kept |= 1u << i;
    }
  });
  return reply;
}

peer::TrimsReply Gateway::reply_to(const peer::TrimsQuery& query) const {
  // A VDI without a shard may get one that has made no request yet.
  const std::uint64_t next = shards_.find(query.known_as) ? next_number_ : first_number_;
  peer::TrimsReply reply{query.id, query.vid, query.known_as, next, next, {}};
  pending_.each([&](std::uint64_t, const Pending& p) {
    const IoRequest& change = p.request;
    if (!p.is_own_change() || change.created_index != query.known_as) return;
    reply.watermark = std::min(reply.watermark, change.origin.number);
    if (change.is_trim()) reply.add({change.origin.number, change.offset, change.offset + change.length});
  });
  return reply;
}

bool Gateway::has_passed(const peer::HorizonQuery& horizon) const {
  bool passed = state_.applied >= horizon.index;
  pending_.each([&](std::uint64_t, const Pending& p) {
    if (!p.is_own_change() || p.first_index == 0 || p.first_index >= horizon.index) return;
    for (const cluster::Vdi* each = state_.disk(p.request.vid, p.request.created_index); each && passed;
         each = state_.find(each->parent))
      passed = each->vid != horizon.vid;
  });
  return passed;
}

// --- As the owner

bool Gateway::all_have_passed(Time now, const peer::HorizonQuery& horizon, GatewayEffects& out) {
  if (state_.level < retries_level || SD_BUG(discard_before_retry)) return true;
  const auto [at, is_new] = horizons_.try_emplace({horizon.vid, horizon.index});
  auto& [unheard, ask_at] = at->second;
  if (is_new)
    for (const auto& [id, member] : state_.members) unheard.push_back(id);
  const NodeId here = shards_.count() == 1 ? self_ : 0;
  std::erase_if(unheard, [&](NodeId id) { return id == here ? has_passed(horizon) : !state_.is_up(id); });
  if (now >= ask_at) {
    ask_at = now + horizon_query_interval;
    for (const NodeId id : unheard)
      if (id != here) out.messages.emplace_back(id, horizon);
  }
  return unheard.empty();
}

TrimOrder* Gateway::trim_order(std::uint64_t known_as) {
  const auto at = trim_orders_.find(known_as);
  if (at == trim_orders_.end()) return nullptr;
  if (at->second.has_seen(state_) || at->second.on_state(state_)) return &at->second;
  trim_orders_.erase(at);
  return nullptr;
}

TrimOrder::Verdict Gateway::order_with_trims(Time now, const IoRequest& change, const cluster::Vdi& vdi, bool retried,
                                             GatewayEffects& out) {
  if (state_.level < retries_level) return TrimOrder::Verdict::start;
  TrimOrder* known = trim_order(vdi.known_as);
  TrimOrder& order = known ? *known : trim_orders_.try_emplace(vdi.known_as, state_, vdi).first->second;
  TrimOrder::Queries queries{next_number_};
  TrimOrder::Verdict verdict = order.judge(now, change, retried, queries);
  if (!order.is_quiet()) open_trim_orders_.insert(vdi.known_as);
  if (verdict == TrimOrder::Verdict::start && change.is_trim()) {
    // The volume could apply such a write after the trim.
    pending_.each([&](std::uint64_t, Pending& other) {
      const IoRequest& write = other.request;
      if (other.where != Pending::Where::volume || write.created_index != vdi.known_as || !write.is_change() ||
          write.is_trim() || !write.overlaps(change.offset, change.offset + change.length))
        return;
      other.awaited = true;
      verdict = TrimOrder::Verdict::wait;
    });
    if (verdict == TrimOrder::Verdict::start) order.set_running(change.origin, true);
  }
  for (const auto& [gateway, id] : queries.to_send) {
    const peer::TrimsQuery query{id, vdi.vid, vdi.known_as};
    if (gateway == self_)
      on_trims(now, self_, reply_to(query), out);
    else
      out.messages.emplace_back(gateway, query);
  }
  return verdict;
}

void Gateway::on_trims(Time now, NodeId from, const peer::TrimsReply& reply, GatewayEffects& out) {
  TrimOrder* order = trim_order(reply.known_as);
  const cluster::Vdi* vdi = state_.disk(reply.vid, reply.known_as);
  if (!order || !vdi || !jobs_.owns(*vdi) || !state_.is_up(from)) return;
  order->on_reply(from, reply);
  if (!order->is_quiet()) open_trim_orders_.insert(reply.known_as);
  volume(now, vdi->vid, out).raise_watermark({from, reply.watermark});
  reroute_ = true;
}

void Gateway::on_left_volume(const Pending& p) {
  reroute_ = reroute_ || p.awaited;
  TrimOrder* order = p.request.is_trim() ? trim_order(p.request.created_index) : nullptr;
  if (!order) return;
  order->set_running(p.request.origin, false);
  if (!state_.is_up(p.request.origin.gateway)) order->on_state(state_);
  reroute_ = true;
}

bool Gateway::may_outrun_replicas(Time now, Vid vid) const {
  const auto at_risk = [&](const auto& each) { return each.second.may_outrun_replicas(now, vid); };
  return state_.level < retries_level && std::ranges::any_of(forwarders_, at_risk);
}

void Gateway::forget_retries() {
  open_changes_.forget_idle();
  std::erase_if(open_trim_orders_, [&](std::uint64_t known_as) {
    const TrimOrder* order = trim_order(known_as);
    return !order || order->is_quiet();
  });
  erase_some_if(trim_orders_, next_checked_.trim_order, [&](auto& entry) { return !entry.second.on_state(state_); });
  std::erase_if(horizons_, [&](const auto& entry) {
    const cluster::Vdi* vdi = state_.find(entry.first.first);
    return !vdi || vdi->owner != self_;
  });
}

bool Gateway::on_retry_message(Time now, NodeId from, const peer::Message& message, GatewayEffects& out) {
  if (const auto* query = std::get_if<peer::TrimsQuery>(&message)) {
    out.messages.emplace_back(from, reply_to(*query));
  } else if (const auto* trims = std::get_if<peer::TrimsReply>(&message)) {
    on_trims(now, from, *trims, out);
  } else if (const auto* horizon = std::get_if<peer::HorizonQuery>(&message)) {
    if (has_passed(*horizon)) out.messages.emplace_back(from, peer::HorizonPassed{horizon->vid, horizon->index});
  } else if (const auto* passed = std::get_if<peer::HorizonPassed>(&message)) {
    if (const auto at = horizons_.find({passed->vid, passed->index}); at != horizons_.end())
      std::erase(at->second.unheard, from);
    reroute_ = true;
  } else {
    return false;
  }
  collect(now, out);
  return true;
}

}  // namespace sd
