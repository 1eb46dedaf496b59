#include "core/node/shards/router.hpp"

namespace sd {

// Of one that is not for the replica. Nothing: it cannot be answered.
std::optional<ShardIndex> Router::shard_for(const peer::ObjectRequest& request) {
  using Op = peer::ObjectRequest::Op;
  const cluster::Vdi* vdi = state_.find(request.vid);
  if (request.op == Op::lost || request.op == Op::unnamed) return vdi && vdi->owner == self ? shard_of(vdi) : 0;
  // It names writes by their numbers, which mean other writes in another shard. The owner retries.
  if (!vdi || vdi->deleting || vdi->created_index > request.generation) return std::nullopt;
  return map.find(cluster::ShardMap::lineage_of(*vdi)).value_or(0);
}

std::optional<ShardIndex> Router::shard_for(const peer::Message& message) {
  using std::get_if;
  if (const auto* m = get_if<peer::ObjectReply>(&message)) return of_asker(m->shard);
  if (const auto* m = get_if<peer::GatewayReply>(&message)) return of_asker(m->shard);
  if (const auto* m = get_if<peer::GatewayRequest>(&message)) return shard_of(state_.disk(m->vid, m->created_index));
  if (const auto* m = get_if<peer::ObjectRequest>(&message)) return shard_for(*m);
  if (const auto* m = get_if<peer::PermitRequest>(&message)) return shard_of(state_.known(m->known_as));
  if (const auto* m = get_if<peer::PermitReply>(&message)) return shard_of(state_.known(m->known_as));
  if (const auto* m = get_if<peer::TrimsQuery>(&message)) return map.find(m->known_as).value_or(0);
  if (const auto* m = get_if<peer::TrimsReply>(&message)) return map.find(m->known_as).value_or(0);
  if (const auto* m = get_if<peer::HorizonPassed>(&message)) return shard_of(state_.find(m->vid));
  if (const auto* m = get_if<peer::ScanRequest>(&message)) return shard_of(state_.find(vid_at(m->range.begin)));
  return 0;
}

bool Router::forward(NodeId from, peer::Message& message) {
  if (map.count() == 1) return false;
  if (auto* request = std::get_if<peer::ObjectRequest>(&message); request && is_for_replica(*request))
    return forward_to_drive(from, *request);
  const std::optional<ShardIndex> shard = shard_for(message);
  if (shard == map.here()) return false;
  if (shard || map.here() != 0) outbox.emplace<shard_message::Inbound>(shard.value_or(0), from, std::move(message));
  return true;
}

bool Router::forward_to_drive(NodeId from, peer::ObjectRequest& request) {
  using Op = peer::ObjectRequest::Op;
  const bool of_one_drive = drives && request.asker == peer::Asker::owner && request.op != Op::flush &&
                            request.op != Op::list && request.op != Op::space;
  ShardIndex shard = of_one_drive ? drives->home_of(request.oid).shard : 0;
  if (shard >= map.count()) shard = 0;
  if (shard == map.here()) return false;
  outbox.emplace<shard_message::Request>(shard, from, std::move(request));
  return true;
}

// A reply to another node leaves on the connection that leads to the asker's shard.
bool Router::forward_reply(NodeId to, peer::ObjectReply& reply) {
  const ShardIndex shard = of_asker(reply.shard);
  if (shard == map.here()) return false;
  outbox.emplace<shard_message::Reply>(shard, to, std::move(reply));
  return true;
}

bool Router::forward_to_next(NodeId from, peer::Message& message) {
  if (map.here() + 1 == map.count()) return false;
  outbox.send(map.here() + 1, shard_message::Inbound{from, std::move(message), true});
  return true;
}

}  // namespace sd
