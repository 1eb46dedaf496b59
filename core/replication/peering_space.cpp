// The stages of peering that deal with replicas without space. They run from reserve_level on.
#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/cluster/sidelining.hpp"
#include "core/replication/object.hpp"

namespace sd::replication {

using member_set::contains;
using member_set::take;
using Request = peer::ObjectRequest;
using Reply = peer::ObjectReply;
using Next = Peering::Next;

// A replica's report is queued as a recall without an origin: see Volume::peer_if_named.
bool Peering::client_waits() const {
  return !object_.writes.empty() || !object_.parked.empty() ||
         std::ranges::any_of(object_.waiting, [&](std::uint64_t id) {
           const Op& op = *context_.ops.find(id);
           return op.kind != Op::Kind::recall || op.origin != Origin{};
         });
}

// Such a replica pulls only to replace damaged blocks.
bool Peering::holds_winner(NodeId member) const {
  const auto answer = std::ranges::find(answers_, member, &Answer::from);
  return answer != answers_.end() && !answer->reply.incomplete && answer->reply.newest() == winner_ &&
         answer->reply.strip == strip_for(member);
}

// --- Going on without them

// All pulls have ended, and some failed for lack of space.
Next Peering::on_no_space() {
  const bool for_client = client_waits() || !object_.oid.is_data();
  const bool too_few = object_.acting.size() - without_room_.size() < object_.redundancy.data;
  if (too_few && for_client && object_.oid.is_data()) {
    // Without one more copy the object cannot be served at all. That is what the reserve is for.
    const auto next = std::ranges::find_if(without_room_, [&](NodeId member) { return !contains(urged_, member); });
    if (next != without_room_.end()) {
      SD_SOMETIMES(true, pull_uses_reserve);
      urged_.push_back(*next);
      without_room_.erase(next);
      pull({urged_.back()});
      return {};
    }
  }
  context_.shortfall.set(context_.now, object_.oid, without_room_);
  for (const NodeId member : without_room_) tell_without_room(member);
  if (too_few && for_client && may_read_unrecorded()) return read_from_holders();
  // A marker takes a little space. On a full drive it is written only when a client needs it.
  const auto full = [&](NodeId member) { return contains(context_.full, member); };
  if (too_few || (!for_client && std::ranges::any_of(without_room_, full))) return wait_for_space();
  // A later flush counts on every replica that took a write, so the others first make those writes durable. A marker
  // also hides what its replica had, or that it misses a drive.
  const auto gets_marker = [&](const Answer& answer) {
    const Reply& reply = answer.reply;
    return (!reply.incomplete || reply.blind_through != 0 || reply.cause == Reply::Cause::interrupted) &&
           contains(without_room_, answer.from);
  };
  return std::ranges::any_of(answers_, gets_marker) ? flush(Stage::securing) : exclude();
}

Next Peering::exclude() {
  stage_ = Stage::excluding;
  begin(Op::Kind::establish, without_room_);
  for (const NodeId member : without_room_) context_.send(member, exclusion_request(member));
  return {};
}

Next Peering::wait_for_space() {
  object_.doubts.waits_for_space = true;
  return {Next::Kind::fail, Status::no_space};
}

// No later reply can change the winner, so reading it needs no record.
Next Peering::read_from_holders() {
  object_.acting = object_.redundancy.coded() ? holders_ : ActingSet{source_};
  if (object_.redundancy.coded()) {
    object_.settled = winner_;
    object_.strips.clear();
    for (const NodeId node : holders_)
      object_.strips.push_back(std::ranges::find(answers_, node, &Answer::from)->reply.strip);
  }
  for (const NodeId node : object_.acting) member_set::add_sorted(context_.dirty, node);
  object_.doubts.readable = object_.acting;
  object_.doubts.waits_for_space = true;
  return {Next::Kind::reads_only};
}

Request Peering::exclusion_request(NodeId member) const {
  Request request = context_.make(Request::Op::exclude, op_, object_.oid);
  request.version = winner_;
  request.strip = strip_for(member);
  if (const auto answer = std::ranges::find(answers_, member, &Answer::from); answer != answers_.end())
    request.previous = answer->reply.newest();
  return request;
}

Next Peering::on_exclusion_reply(Op& op, NodeId from, const Reply& reply) {
  if (reply.status == Status::stale) return {};
  if (reply.status == Status::no_space && !cluster::leaves_when_full(context_.state, from))
    return final_ && !SD_BUG(read_needs_marker) ? read_from_holders() : wait_for_space();
  if (reply.status != Status::ok) return {Next::Kind::again};
  take(op.waiting_for, from);
  if (!op.waiting_for.empty()) return {};
  SD_SOMETIMES(true, replica_excluded);
  for (const NodeId member : without_room_) {
    const auto at = std::ranges::find(object_.acting, member);
    if (object_.redundancy.coded()) strips_.erase(strips_.begin() + (at - object_.acting.begin()));
    object_.acting.erase(at);
    take(object_.damaged, member);
  }
  // The excluded replicas now refuse to pull this version, so a retry needs a newer one.
  final_ = false;
  return establish();
}

// --- Becoming redundant

// A misplaced copy may go once all `copies` acting replicas durably hold a version of this generation. Every later
// peering has to cover this epoch, so it finds that version or a newer one, whatever the former replica replies.
bool Peering::may_remove_misplaced() const {
  const auto lacks_blocks = [&](const Answer& answer) {
    return contains(object_.acting, answer.from) && answer.reply.lossy && answer.reply.newest() == winner_;
  };
  return may_exclude_ && winner_ != Version{} && object_.acting.size() >= object_.redundancy.size() && !lossy_ &&
         std::ranges::none_of(answers_, lacks_blocks);
}

// The room for pending writes is small, and later commits go only to the acting replicas. So the pending writes of a
// misplaced strip that stays are committed, even dropped ones: the durable record of this decision outranks them all.
void Peering::find_surplus() {
  const bool may_remove = may_remove_misplaced();
  for (const auto& [from, reply] : answers_) {
    if (contains(object_.acting, from)) continue;
    const bool has_pending =
        !reply.pending.empty() && !contains(without_room_, from) && !SD_BUG(misplaced_strip_keeps_room);
    const bool is_spare = may_remove && (reply.exists || has_pending) && reply.blind_through == 0;
    leaves_surplus_ = leaves_surplus_ || is_spare || has_pending;
    if (is_spare && reply.needs_room)
      releases_.push_back({from, Request::Op::collect, 0, reply.newest()});
    else if (has_pending)
      releases_.push_back({from, Request::Op::settle, reply.strip, reply.newest()});
  }
  if (!releases_.empty()) final_ = false;
}

// The acting replicas hold the winner. The flush that ends the recovery scan may be over, so a late copy needs its own.
// `needs_flush`: the recorded decision must be durable too.
Next Peering::conclude(bool needs_flush) {
  const bool was_short = without_room_.empty() && context_.shortfall.contains(object_.oid);
  if (!needs_flush && !was_short && releases_.empty()) return {Next::Kind::ready};
  return flush(Stage::flushing);
}

Next Peering::flush(Stage stage) {
  stage_ = stage;
  ActingSet replicas = object_.acting;
  for (const NodeId member : without_room_) take(replicas, member);
  begin(Op::Kind::establish, replicas);
  for (const NodeId member : replicas) context_.send(member, flush_request());
  return {};
}

Request Peering::flush_request() const { return context_.make(Request::Op::flush, op_, Oid::inode(context_.vid)); }

Next Peering::on_flush_reply(Op& op, NodeId from, const Reply& reply) {
  if (reply.status != Status::ok) return {};  // retried
  take(op.waiting_for, from);
  if (!op.waiting_for.empty()) return {};
  if (stage_ == Stage::securing) return kept_back_ != 0 ? pull_kept_back() : exclude();
  if (without_room_.empty()) context_.shortfall.set(context_.now, object_.oid, {});
  // No reply is awaited: a replica that still needs the space reports its copy again.
  for (const Release& release : releases_) {
    SD_SOMETIMES(release.op == Request::Op::collect, surplus_released);
    Request request = context_.make(release.op, 0, object_.oid);
    request.strip = release.strip;
    request.version = release.version;
    context_.send(release.replica, std::move(request));
  }
  return {Next::Kind::ready};
}

}  // namespace sd::replication
