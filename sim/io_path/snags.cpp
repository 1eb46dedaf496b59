#include "sim/io_path/snags.hpp"

#include "sim/io_path/network.hpp"

namespace sd::sim::io_path {

Snags::Verdict Snags::judge(const Packet& packet, const std::string& kind) {
  if (const auto* request = std::get_if<peer::ObjectRequest>(&packet.message))
    return judge_request(packet, *request, kind);
  if (const auto* request = std::get_if<peer::GatewayRequest>(&packet.message))
    return judge_forwarded(packet.from, *request, kind);
  if (const auto* reply = std::get_if<peer::GatewayReply>(&packet.message))
    return judge_reply(packet.from, packet.to, *reply);
  // The owner does not learn what became of the peering that has passed over a held write.
  if (place_.op == ObjectOp::write && context_.now < place_until_ && kind == "ok to record") return {place_until_};
  return {};
}

// One place is held at a time, so most runs keep to the requests that their operator or their faults can upset.
bool Snags::strikes(const std::string& kind, bool reads) {
  const Plan& plan = context_.plan;
  if (!plan.snags || context_.calm || context_.now < place_until_) return false;
  if (!is_selective_ || !(plan.deletions || plan.has_absences())) return context_.one_in(4 * rarity_.count(kind));
  return reads == plan.deletions && context_.one_in(1 + rarity_.count(kind));
}

// Some outlast the longest timeouts of a handover and a conversion.
Time Snags::some_end() {
  const Time least = seconds(context_.one_in(context_.plan.handovers ? 3 : 8) ? 20 : 2);
  return context_.now + least + context_.random.below(seconds(6));
}

Snags::Verdict Snags::judge_request(const Packet& packet, const peer::ObjectRequest& request, const std::string& kind) {
  const bool has_data = (is_change(request) || request.op == ObjectOp::read) && request.length > 0;
  if (request.asker != peer::Asker::owner || (!has_data && request.op != ObjectOp::in_flight)) return {};
  const Place place{request.op, request.oid, request.offset, request.length};
  // The last question before an object is removed is too rare to wait for a plan with snags.
  const bool begins = has_data ? strikes(kind, request.op == ObjectOp::read)
                               : !context_.calm && context_.now >= place_until_ && context_.one_in(2);
  if (begins) {
    place_ = place;
    replica_ = is_change(request) && context_.one_in(3) ? packet.to : 0;
    place_until_ = some_end();
  }
  return {place == place_ && (replica_ == 0 || replica_ == packet.to) ? place_until_ : 0, begins};
}

Snags::Verdict Snags::judge_forwarded(NodeId gateway, const peer::GatewayRequest& request, const std::string& kind) {
  using Op = peer::GatewayRequest::Op;
  if (request.op == Op::recall) return {};
  const Origin origin{gateway, request.origin != 0 ? request.origin : request.id};
  if (context_.plan.retries && (request.op == Op::write || request.op == Op::zero))
    changes_[{gateway, request.id}] = {origin, "reply to " + kind};
  if (const auto held = held_.find(origin); held != held_.end())
    return {has_replied_.contains(origin) ? 0 : held->second};
  // Few requests go to a deleted snapshot at another owner.
  const bool is_rare =
      request.of_heir && context_.plan.clones && !context_.calm && context_.one_in(rarity_.count(kind));
  if (!is_rare && !strikes(kind, request.op != Op::write && request.op != Op::zero)) return {};
  return {held_[origin] = some_end(), true};
}

// The change has been applied, and its gateway does not learn that.
Snags::Verdict Snags::judge_reply(NodeId owner, NodeId gateway, const peer::GatewayReply& reply) {
  const auto change = changes_.find({gateway, reply.id});
  if (change == changes_.end() || reply.status != Status::ok) return {};
  const auto& [origin, kind] = change->second;
  if (const auto first = has_replied_.find(origin);
      first != has_replied_.end() && first->second != 0 && first->second != owner)
    return {};
  if (const auto held = held_.find(origin); held != held_.end()) return {context_.now < held->second ? never : 0};
  if (context_.calm || !context_.one_in(1 + rarity_.count(kind))) return {};
  held_[origin] = some_end() + seconds(context_.plan.converts() ? 4 : 1);
  has_replied_[origin] = context_.one_in(3) ? 0 : owner;
  return {never, true};
}

}  // namespace sd::sim::io_path
