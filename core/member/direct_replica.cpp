#include "core/member/direct_replica.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"

namespace sd {

void DirectReplica::on_rules(DirectRules&& rules) {
  if (SD_BUG(direct_ignores_fences)) rules.fences.clear();
  for (const auto& fence : rules.fences) fences_.add(state_, fence);
  for (std::uint64_t n = rules_.admitted; n < rules.admitted; ++n, passed_.pop_front())
    if (const auto at = by_object_.find(passed_.front()); --at->second == 0) by_object_.erase(at);
  rules_ = std::move(rules);
}

bool DirectReplica::may_serve(const peer::ObjectRequest& request) const {
  const bool plain = member_detail::changes(request)
                         ? !request.fua && request.previous != Version{} &&
                               member_detail::is_numbered_by_owner(request) && !fences_.refuses(request)
                         : request.op == peer::ObjectRequest::Op::read ||
                               (request.op == peer::ObjectRequest::Op::settle && !request.drop);
  if (!plain || request.blocks || !rules_.open || by_object_.contains(request.oid)) return false;
  if (std::ranges::binary_search(rules_.held, request.oid) && !SD_BUG(direct_write_during_move)) return false;
  const cluster::Vdi* vdi = state_.find(request.vid);
  return vdi && !vdi->deleting && state_.is_up(vdi->owner) && request.generation == state_.generation_of(*vdi);
}

bool DirectReplica::serve(Time now, NodeId from, peer::ObjectRequest& request, StoreLoop::Effects& out) {
  if (may_serve(request) && start(now, from, request, out)) return true;
  passed_.push_back(request.oid);
  ++by_object_[request.oid];
  return false;
}

bool DirectReplica::start(Time now, NodeId from, peer::ObjectRequest& request, StoreLoop::Effects& out) {
  const ObjectKey key{request.oid, request.strip};
  const disks::DriveMap::Drive drive = rules_.drives->home_of(key.oid);
  if (drive.shard != shard_ || !stores_.holds(drive.number, key)) return false;
  const auto call = [&](StoreCall&& made) {
    made.keep_versions = state_.level >= listing_level;
    made.uncached = member_detail::is_written_uncached(made, self_, from, state_, placement_);
    stores_.call_directly(now, drive.number, std::move(made), out);
  };
  const std::uint64_t ticket = calls_.insert(
      {from, request.id, request.generation, request.vid, request.offset, key, request.op, request.shard, now});
  if (request.op == peer::ObjectRequest::Op::read) {
    call({StoreCall::Kind::read, ticket, key, {}, {}, request.offset, request.length});
  } else if (request.op == peer::ObjectRequest::Op::settle) {
    call({StoreCall::Kind::settle, ticket, key, request.version});
  } else {
    if (key.strip != 0 && request.settled != Version{}) call({StoreCall::Kind::settle, 0, key, request.settled});
    call(member_detail::store_call_for(ticket, request));
  }
  return true;
}

void DirectReplica::on_done(Time now, StoreDone& done, std::vector<std::pair<NodeId, peer::ObjectReply>>& replies) {
  constexpr std::size_t most_findings = 256;  // later requests find the others again
  const auto call = calls_.take(done.ticket);
  if (!call) return;  // of the commit that came with a write
  auto& [to, reply] = replies.emplace_back();
  to = call->from;
  reply.id = call->id;
  reply.vid = call->vid;
  reply.shard = call->shard;
  reply.strip = call->key.strip;
  reply.offset = call->offset;
  if (call->generation == state_.generation(call->vid)) reply.generation = call->generation;  // see ObjectReply
  reply.status = done.status;
  reply.full = rules_.full;
  reply.nearly_full = rules_.nearly_full;
  reply.chunks = done.chunks;
  reply.journal_full = done.journal_full;
  reply.note = std::move(done.note);
  member_detail::describe_copy(done.info, reply);
  if (done.status == Status::ok)
    for (Slice& slice : done.data) reply.payload.push_back(std::move(slice));
  if (call->op == peer::ObjectRequest::Op::settle) return;
  ++report_.requests;
  report_.time += now - call->began;
  if (report_.incomplete.size() + report_.in_the_way.size() >= most_findings) return;
  if (call->op == peer::ObjectRequest::Op::read && done.info.incomplete) report_.incomplete.push_back(call->key.oid);
  for (const auto& each : done.in_the_way) report_.in_the_way.push_back(each);
}

}  // namespace sd
