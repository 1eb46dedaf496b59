#include "core/gateway/gateway.hpp"

#include <algorithm>
#include <bit>

#include "core/base/assert.hpp"
#include "core/base/erase_some.hpp"
#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/gateway/sharing_rules.hpp"
#include "core/gateway/trim_parts.hpp"
#include "core/volume/check.hpp"
#include "core/volume/object_map.hpp"

namespace sd {

using replication::Attempt;

namespace {
constexpr Time retry_interval = milliseconds(250);
constexpr Time forward_again_after = seconds(2);
constexpr Time ask_again_after = seconds(1);
constexpr unsigned number_bits = 40;  // above them a request's number has the starts of its node

bool counts_objects(IoRequest::Kind kind) {
  return kind == IoRequest::Kind::map || kind == IoRequest::Kind::check || kind == IoRequest::Kind::owners ||
         kind == IoRequest::Kind::blocks || kind == IoRequest::Kind::layers || kind == IoRequest::Kind::adopt ||
         kind == IoRequest::Kind::pages || kind == IoRequest::Kind::losses;
}

bool is_refused_write(const cluster::Vdi& vdi, const IoRequest& request) {
  return vdi.read_only && request.is_change() && !SD_BUG(mirror_target_writable);
}

bool is_beyond_end(const cluster::Vdi& vdi, const IoRequest& request) {
  const std::uint64_t span = counts_objects(request.kind) ? 0 : request.length;
  return request.offset > vdi.size || span > vdi.size - request.offset;
}

// Such a gateway drops its clients' requests as soon as it finds out, and the clients may have been replaced by now.
bool was_removed(const cluster::State& state, NodeId gateway, bool has_restarted) {
  if (SD_BUG(keep_clients_when_removed) || SD_BUG(carry_out_late) || SD_BUG(number_is_disk)) return false;
  return has_restarted || !state.is_up(gateway);
}
// As the pool hands it out. What a disk asks of its ancestor does not count: a request that holds memory waits for it.
std::uint64_t memory_for(const peer::GatewayRequest& message) {
  using Op = peer::GatewayRequest::Op;
  const bool has_data = message.op == Op::read || message.op == Op::write;
  return has_data && message.of_client ? std::bit_ceil(std::uint64_t{message.length}) : 0;
}

}  // namespace

Gateway::Gateway(NodeId self, Incarnation incarnation, BufferPool& pool, const cluster::State& state,
                 const cluster::Placement& placement, const replication::Limits& limits, BlockCache* cache,
                 cluster::ShardMap* shards)
    : self_(self),
      pool_(pool),
      state_(state),
      placement_(placement),
      limits_(limits),
      cache_(cache),
      shards_(shards ? *shards : only_shard_),
      first_number_(starts_of(incarnation) << number_bits | 1) {}

void Gateway::submit(Time now, std::uint64_t ticket, IoRequest&& request, GatewayEffects& out) {
  const cluster::Vdi* vdi = request.is_trim() ? state_.disk(request.vid, request.created_index) : nullptr;
  const TrimParts parts =
      vdi && request.offset + request.length <= vdi->size
          ? split_trim(vdi->redundancy(Oid::data(vdi->vid, 0)), vdi->parent != 0, request.offset, request.length)
          : TrimParts{};
  if (parts.empty()) return submit_part(now, ticket, std::move(request), out);
  split_trims_[ticket].parts_left = parts.size();
  for (const TrimPart& part : parts) {
    IoRequest trim = request;
    trim.offset = part.offset;
    trim.length = part.length;
    submit_part(now, ticket, std::move(trim), out);
  }
}

// False if other parts of the client's request are still in flight. Otherwise `status` becomes that of all parts.
bool Gateway::is_last_part(std::uint64_t ticket, Status& status) {
  const auto split = split_trims_.find(ticket);
  if (split == split_trims_.end()) return true;
  if (split->second.status == Status::ok) split->second.status = status;
  if (--split->second.parts_left > 0) return false;
  status = split->second.status;
  split_trims_.erase(split);
  return true;
}

void Gateway::submit_part(Time now, std::uint64_t ticket, IoRequest&& request, GatewayEffects& out) {
  Pending pending;
  pending.ticket = ticket;
  pending.request = std::move(request);
  pending.request.origin = {self_, next_number_++};
  if (IoRequest& change = pending.request; change.is_change()) {
    const std::uint64_t watermark = open_changes_.open(change.created_index, change.origin.number);
    change.watermark = state_.level >= retries_level ? watermark : 0;
  }
  route(now, pending_.insert(std::move(pending)), out);
  collect(now, out);
}

bool Gateway::has_unconverted(const Conversion& conversion) const {
  bool any = false;
  pending_.each([&](std::uint64_t, const Pending& p) {
    if (p.where != Pending::Where::volume || p.conversion == conversion.created_index()) return;
    any = any ||
          (p.conversion == 0 ? p.request.vid == conversion.disk() : p.request.created_index == conversion.known_as());
  });
  return any;
}

// A gateway that knew of this owner and this process when it first sent a request has sent it to no other. And this
// process begins a change once (forwarder.hpp), unless a volume gives it back.
Attempt Gateway::attempt_of(const Pending& p, const cluster::Vdi& vdi) {
  if (member_since_ == 0) member_since_ = state_.applied;
  if (p.interrupted || !p.request.is_change()) return Attempt::any;
  return p.first_index >= std::max(vdi.owner_since, member_since_) ? Attempt::first : Attempt::first_here;
}

// Whether the disk's lock, as this node knows it, lets the request through. Stale: its gateway has to look again.
Status Gateway::judge_lock(Pending& p, const cluster::Vdi& vdi) const {
  const cluster::DiskLock& lock = vdi.lock;
  const bool writes = p.request.is_change(), exclusive = p.request.lock != 0;
  if (p.from != 0 && p.lock_index > lock.index) return Status::stale;  // this node has yet to hear of it
  if (SD_BUG(take_fenced_writes) && p.from != 0) return Status::ok;
  if (p.request.replays) {
    p.lock_index = lock.index;
    return Status::ok;
  }
  const auto has_lock = [&] {
    // A registered holder is checked by its own node. The request names no registration beyond that.
    const cluster::Holders& holders = state_.holders_of(vdi);
    if (p.from != 0 || holders.registered.empty()) return lock.held() && p.request.lock >= lock.since();
    return holders.registration(p.request.lock) || SD_BUG(unregistered_holder_writes);
  };
  if (exclusive ? !has_lock() : writes && lock.held()) return Status::locked;
  // It may be late: its client may be gone since, and others have had the disk.
  // Or its gateway does not know yet that the holder was unregistered.
  const auto has_registered = [&] {
    return !state_.holders_of(vdi).registered.empty() && !SD_BUG(unregistered_holder_reads);
  };
  if (p.from != 0 && p.lock_index < lock.index && (writes || (exclusive && has_registered()))) return Status::stale;
  p.lock_index = lock.index;
  return Status::ok;
}

// Nothing that was begun here before the disk was last locked, or unlocked, can change it any more.
bool Gateway::earlier_changes_are_over(const cluster::Vdi& vdi) {
  if (vdi.lock.index == 0 || SD_BUG(lock_over_writes)) return true;
  auto& settled = settled_locks_[vdi.vid];
  if (settled == vdi.lock.index) return true;
  bool over = true;
  pending_.each([&](std::uint64_t, const Pending& other) {
    if (other.is_running_change_of(vdi.known_as) && other.lock_index < vdi.lock.index) over = false;
  });
  if (over) settled = vdi.lock.index;
  return over;
}

// The hidden entry that a clone leaves behind may have the clone's identity. A request to an ancestor must end with
// that ancestor, and not follow the identity.
static const cluster::Vdi* entry_for(const cluster::State& state, const auto& p) {
  const cluster::Vdi* vdi = state.disk(p.request.vid, p.request.created_index);
  return vdi && p.asking_volume != 0 && vdi->vid != p.request.vid ? nullptr : vdi;
}

// The owner has refused the request, and the lock has changed since it was sent. A retry need not wait.
static bool was_refused_under_old_lock(const cluster::Vdi* vdi, const auto& p) {
  return vdi && p.repeats == 0 && p.lock_index < vdi->lock.index;
}

// The sender knows of a later lock or keeper. Or of a later entry of the VDI, or a later level: it would not have its
// retry looked up in this one.
bool Gateway::is_ahead_of_log(const Pending& p, const cluster::Vdi& vdi) const {
  if (p.lock_index > std::max(vdi.lock.index, state_.applied) || p.request.keeper > state_.applied) return true;
  return p.first_index > state_.applied && p.request.is_change() &&
         (vdi.vid != p.request.vid || (p.request.watermark != 0 && state_.level < retries_level));
}

// After a restart the sender may use another shard, whose requests do not void the old ones at the Forwarder.
bool Gateway::is_of_other_process(const Pending& p) const {
  const cluster::Member* sender = state_.member(p.from);
  if (!sender || (state_.level < shards_level && p.from_shard == 0)) return false;
  const std::uint64_t starts = p.from_id >> number_bits, known = starts_of(sender->incarnation);
  return starts < known || (starts > known && p.first_index > state_.applied);
}

void Gateway::route(Time now, std::uint64_t id, GatewayEffects& out) {
  Pending& p = *pending_.find(id);
  IoRequest& r = p.request;
  if (p.away_in != 0 && p.away_in == state_.epoch() && now < p.again_at && p.where == Pending::Where::waiting) return;
  p.away_in = 0;
  const bool by_number = SD_BUG(number_is_disk) || (SD_BUG(write_frozen) && state_.find(r.vid));
  const auto* vdi = by_number ? state_.find(r.vid) : entry_for(state_, p);
  // Each entry of a disk has another answer to this. Who asks has to know from his own log which one gives it.
  if (vdi && vdi->vid != r.vid && p.from != 0 && describes_entry(r.kind)) vdi = nullptr;
  if (vdi && is_ahead_of_log(p, *vdi)) {
    if (!std::exchange(p.waited_for_log, true)) p.again_at = now + retry_interval;
    if (now >= p.again_at) return finish(now, id, Status::stale, {}, out);
    waiting_.insert(id);
    return;
  }
  if (vdi && !vdi->deleting) r.vid = vdi->vid;
  if (!vdi || vdi->deleting) {
    // A gateway that sends a request on knows the disk. This node may have started a moment ago, and have yet to learn
    // what its log says: the gateway asks again, and finds out by itself if the disk is gone.
    SD_SOMETIMES(p.from != 0, forward_before_log);
    finish(now, id, p.from == 0 || SD_BUG(deny_before_log) ? Status::not_found : Status::stale, {}, out);
    return;
  }
  if (is_beyond_end(*vdi, r)) {
    // The gateway may already know that the VDI has grown. If it has shrunk, the gateway refuses the request by itself.
    SD_SOMETIMES(p.from != 0, forward_behind_end);
    finish(now, id, p.from == 0 ? Status::invalid : Status::stale, {}, out);
    return;
  }
  if (vdi->frozen != 0 && r.is_change() && !SD_BUG(write_frozen)) {
    finish(now, id, Status::read_only, {}, out);
    return;
  }
  if (is_refused_write(*vdi, r)) {
    // The gateway may already know of a promotion. If not, it refuses the write by itself.
    finish(now, id, p.from == 0 ? Status::read_only : Status::stale, {}, out);
    return;
  }
  p.where = Pending::Where::waiting;
  const bool owns = jobs_.owns(*vdi);
  if (p.from != 0 && (!serving_ || !owns ||
                      (vdi->owner_since != p.owner_index && !SD_BUG(carry_out_late) && !SD_BUG(number_is_disk)))) {
    // Its gateway has to find the owner. Kept here it could be carried out much later, after it was given to another.
    // The same holds of what was sent before another node owned the disk, and this one again.
    finish(now, id, Status::stale, {}, out);
    return;
  }
  if (const Status judged = judge_lock(p, *vdi); judged != Status::ok) {
    finish(now, id, judged, {}, out);
    return;
  }
  if (p.from != 0 && r.is_change() && was_removed(state_, p.from, is_of_other_process(p))) {
    finish(now, id, Status::stale, {}, out);
    return;
  }
  if (serving_) {
    const auto* owner = state_.member(vdi->owner);
    const cluster::Keeper* keeper = owns && r.is_change() ? &cluster::keeper_of(state_, vdi->known_as) : nullptr;
    const Status kept = keeper ? judge_keeper(p, *keeper) : Status::ok;
    if (kept == Status::behind || (kept == Status::stale && p.from != 0)) return finish(now, id, kept, {}, out);
    if (owns && (kept == Status::stale || jobs_.held_by_handover(vdi->vid) ||
                 jobs_.held_by_cut(now, r, p.first_index, p.asker, *vdi, out))) {
      waiting_.insert(id);
      return;
    }
    if (owns) return serve_here(now, id, *vdi, keeper, out);
    if (owner && owner->up) {
      waiting_.erase(id);
      if (p.first_index == 0) p.first_index = state_.applied;
      forward(now, id, p, vdi->owner, out);
      return;
    }
    ask_for_ownership(now, *vdi, out);
  }
  waiting_.insert(id);
}

// `keeper` is set for a change.
void Gateway::serve_here(Time now, std::uint64_t id, const cluster::Vdi& vdi, const cluster::Keeper* keeper,
                         GatewayEffects& out) {
  Pending& p = *pending_.find(id);
  const IoRequest& r = p.request;
  if (p.first_index == 0) p.first_index = state_.applied;
  const Attempt attempt = attempt_of(p, vdi);
  // An earlier owner may have carried it out before the disk was converted, where nobody can look any more.
  if (r.is_change() && attempt != Attempt::first && r.watermark == 0 &&
      p.first_index < std::min(state_.generation(vdi.vid), vdi.moved_all)) {
    out.volume.notices.push_back(
        "VDI " + vdi.name +
        ": a retried write arrived too late to tell whether it was already applied; the write fails");
    finish(now, id, Status::io_error, {}, out);
    return;
  }
  if (!earlier_changes_are_over(vdi) ||
      (keeper ? awaits_other_term(p, *keeper) : r.keeper != 0 && awaits_kept_writes(r))) {
    waiting_.insert(id);
    return;
  }
  if (refuses_copy(state_, vdi, r.kind)) {
    finish(now, id, Status::busy, {}, out);
    return;
  }
  // Another node's trim waits for the replay, so the keeper's writes cannot wait for that trim.
  const bool before_replay = keeper && keeper->replay_due && !r.is_trim();
  const auto order = r.is_change() && !before_replay ? order_with_trims(now, r, vdi, attempt != Attempt::first, out)
                                                     : TrimOrder::Verdict::start;
  if (order == TrimOrder::Verdict::refuse) return finish(now, id, Status::stale, {}, out);
  const bool ends_flatten = r.kind == IoRequest::Kind::adopt && r.offset == 0 && r.payload.empty();
  if (order == TrimOrder::Verdict::wait || (ends_flatten && !all_have_passed(now, {vdi.vid, vdi.created_index}, out))) {
    waiting_.insert(id);
    return;
  }
  p.where = Pending::Where::volume;
  p.conversion = 0;
  forwarded_.erase(std::exchange(p.number, 0));
  waiting_.erase(id);
  IoRequest copy = r;
  copy.first_index = p.first_index;
  copy.attempt = attempt;
  if (vdi.successor == 0 || describes_entry(r.kind)) {
    volume(now, r.vid, out).submit(now, id, std::move(copy), out.volume);
    return;
  }
  if (r.kind == IoRequest::Kind::blocks) {  // part of it may be elsewhere
    finish(now, id, Status::ok, {pool_.copy_of(std::string(block_map_bytes, '\xff'))}, out);
    return;
  }
  p.conversion = state_.find(vdi.successor)->created_index;
  jobs_.submit_to_conversion(now, vdi, id, std::move(copy), out);
}

void Gateway::ask_for_ownership(Time now, const cluster::Vdi& vdi, GatewayEffects& out) {
  auto& asked = asked_[vdi.vid];
  if (asked != 0 && now - asked < ask_again_after) return;
  asked = now;
  out.proposals.push_back(cluster::TakeOwnership{vdi.vid, self_, state_.member(self_)->incarnation, vdi.owner_index});
}

void Gateway::ask_ancestor(Time now, AncestorRequest&& asked, GatewayEffects& out) {
  Pending pending;
  pending.ticket = asked.id;
  pending.asker = asked.asker;
  pending.asking_volume = volume_numbers_[asked.asker];
  pending.first_index = asked.request.first_index;
  pending.request = std::move(asked.request);
  route(now, pending_.insert(std::move(pending)), out);
}

void Gateway::route_for_reclaim(Time now, Vid hidden, std::uint64_t number, IoRequest&& request, GatewayEffects& out) {
  Pending pending;
  pending.ticket = number;
  pending.asker = hidden;
  pending.request = std::move(request);
  route(now, pending_.insert(std::move(pending)), out);
}

void Gateway::forward(Time now, std::uint64_t id, Pending& p, NodeId owner, GatewayEffects& out) {
  const std::uint64_t since = state_.find(p.request.vid)->owner_since;
  if (p.number == 0 || since != p.owner_index) {
    forwarded_.erase(p.number);
    p.number = next_number_++;
    forwarded_[p.number] = id;
  }
  p.where = Pending::Where::forwarded;
  p.away_in = 0;
  p.sent_to = owner;
  p.process = state_.member(owner)->incarnation;
  p.owner_index = since;
  // What takes long on a slow path would never end if it were always begun anew.
  p.again_at = now + (forward_again_after << std::min(p.repeats++, 4u));
  peer::GatewayRequest message;
  message.id = p.number;
  message.shard = shards_.here();
  message.oldest = p.number;
  for (const auto& [number, other] : forwarded_)
    if (pending_.find(other)->sent_to == owner) {
      message.oldest = number;
      break;
    }
  message.origin = p.request.origin.number;
  message.gateway = p.request.origin.gateway;
  message.vid = p.request.vid;
  message.created_index = p.request.created_index;
  message.owner_index = p.owner_index;
  message.first_index = p.first_index;
  message.lock_index = p.lock_index;
  message.exclusive = p.request.lock != 0;
  message.offset = p.request.offset;
  message.length = static_cast<std::uint32_t>(p.request.length);
  message.of_client = p.asker == 0 && !p.request.of_heir;  // release 0.2.0 denies clients every deleted snapshot
  message.of_heir = p.request.of_heir;
  message.watermark = p.request.watermark;
  message.keeper = p.request.keeper;
  message.replays = p.request.replays;
  message.fua = p.request.fua;
  message.keep_allocated = p.request.keep_allocated;
  message.op = static_cast<peer::GatewayRequest::Op>(p.request.kind);
  message.payload = p.request.payload;
  out.messages.emplace_back(owner, std::move(message));
}

void Gateway::on_request(Time now, NodeId from, peer::GatewayRequest&& message, GatewayEffects& out) {
  using Stage = Forwarder::Known::Stage;
  // A request for a node whose address this one has taken says nothing about the requests for this one.
  const cluster::Vdi* vdi = state_.disk(message.vid, message.created_index);
  const bool for_self =
      (vdi && vdi->owner == self_ && vdi->owner_since == message.owner_index) || SD_BUG(watermark_of_former_node);
  Forwarder::Known* known = state_.member(from) ? forwarders_[{from, message.shard}].on_request(
                                                      now, message.id, for_self ? message.oldest : 0)
                                                : nullptr;
  if (!known) return;
  SD_SOMETIMES(known->stage != Stage::to_begin, forward_repeated);
  if (known->stage == Stage::answered)
    out.messages.emplace_back(from, peer::GatewayReply{message.id, known->status, {}, message.shard});
  if (known->stage != Stage::to_begin) return;
  const std::uint64_t memory = memory_for(message);
  if (!forwarded_memory_.take(message.created_index, memory, [&] { return vdi && stalls_.may_stall(*vdi); })) {
    out.messages.emplace_back(from, peer::GatewayReply{message.id, Status::unavailable, {}, message.shard});
    return;
  }
  known->stage = Stage::under_way;
  Pending pending;
  pending.memory = memory;
  pending.interrupted = known->interrupted;
  pending.of_client = message.of_client;
  pending.from = from;
  pending.from_shard = message.shard;
  pending.from_id = message.id;
  pending.owner_index = message.owner_index;
  pending.first_index = message.first_index;
  pending.lock_index = message.lock_index;
  if (message.exclusive) pending.request.lock = message.lock_index;
  pending.request.kind = static_cast<IoRequest::Kind>(message.op);
  pending.request.vid = message.vid;
  pending.request.created_index = message.created_index;
  pending.request.offset = message.offset;
  pending.request.length = message.length;
  pending.request.fua = message.fua;
  pending.request.of_heir = message.of_heir;
  pending.request.watermark = message.watermark;
  pending.request.keeper = message.keeper;
  pending.request.replays = message.replays && pending.request.is_change();
  const bool recall = pending.request.kind == IoRequest::Kind::recall;
  pending.request.origin = {recall ? message.gateway : from, message.origin};
  pending.request.keep_allocated = message.keep_allocated && pending.request.kind == IoRequest::Kind::zero;
  pending.request.payload = std::move(message.payload);
  const bool bad =
      (pending.request.kind == IoRequest::Kind::write && total_size(pending.request.payload) != message.length) ||
      (counts_objects(pending.request.kind) &&
       (message.length > max_checked_objects || message.offset % limits::object_size != 0));
  const std::uint64_t id = pending_.insert(std::move(pending));
  if (bad)
    finish(now, id, Status::invalid, {}, out);
  else
    route(now, id, out);
  collect(now, out);
}

void Gateway::finish(Time, std::uint64_t id, Status status, Payload&& payload, GatewayEffects& out) {
  Pending& p = *pending_.find(id);
  const bool of_client = p.is_of_client();
  if (of_client && status == Status::ok && is_of_deleted_snapshot(state_, p.request)) status = Status::not_found;
  if (status == Status::ok) status = verify_sharing(state_, p.request, of_client, p.first_index);
  if (of_client && status == Status::damaged) status = Status::io_error;
  if (status == Status::away && (p.from == 0 ? of_client : state_.level < keepers_level)) status = Status::io_error;
  if (status != Status::ok) payload.clear();
  if (p.asker != 0) {
    ancestor_answers_.push_back({p.asker, p.asking_volume, {p.ticket, status, std::move(payload)}});
  } else if (p.from == 0) {
    if (is_last_part(p.ticket, status)) out.done.push_back({p.ticket, status, std::move(payload)});
  } else {
    const Oid object = Oid::data(p.request.vid, static_cast<std::uint32_t>(p.request.offset / limits::object_size));
    forwarders_[{p.from, p.from_shard}].on_answer(p.from_id, status, p.request.is_change(), p.interrupted, object);
    out.messages.emplace_back(p.from, peer::GatewayReply{p.from_id, status, std::move(payload), p.from_shard});
  }
  if (p.is_own_change()) open_changes_.close(p.request.created_index, p.request.origin.number);
  if (p.number != 0) forwarded_.erase(p.number);
  forwarded_memory_.give_back(p.request.created_index, p.memory);
  waiting_.erase(id);
  pending_.erase(id);
}

void Gateway::on_reply(Time now, NodeId from, peer::GatewayReply&& reply, GatewayEffects& out) {
  const auto at = forwarded_.find(reply.id);
  if (at == forwarded_.end()) return;
  const std::uint64_t id = at->second;
  Pending& p = *pending_.find(id);
  if (p.where != Pending::Where::forwarded || p.sent_to != from) return;
  if (p.is_of_client() && is_mistaken_for_child(state_, p.request, reply.status)) reply.status = Status::stale;
  // Without a lease this node may have been removed, which closes a named holder's connection instead of failing it.
  if (reply.status == Status::stale || reply.status == Status::unavailable ||
      (reply.status == Status::locked && !serving_)) {
    // It does not own the disk (any more, or yet), or has no memory for the request: try again soon.
    p.again_at = now + retry_interval;
    p.repeats = 0;
    if (was_refused_under_old_lock(entry_for(state_, p), p)) p.again_at = next_tick_ = now;
    return;
  }
  if (reply.status == Status::away && pause_for_absent(now, p)) return;
  // What is shorter or longer than asked for is no answer.
  const bool is_map = p.request.kind == IoRequest::Kind::map, is_owners = p.request.kind == IoRequest::Kind::owners,
             is_blocks = p.request.kind == IoRequest::Kind::blocks || p.request.kind == IoRequest::Kind::pages;
  const std::uint64_t expected = is_map      ? (p.request.length + 7) / 8
                                 : is_owners ? p.request.length * ObjectMap::answer_size
                                 : is_blocks ? block_map_bytes
                                             : p.request.length;
  if ((is_map || is_owners || is_blocks || p.request.kind == IoRequest::Kind::read) && reply.status == Status::ok &&
      total_size(reply.payload) != expected && !(is_owners && p.request.fua && total_size(reply.payload) == 0))
    return;
  finish(now, id, reply.status, std::move(reply.payload), out);
  collect(now, out);
}

void Gateway::on_object_reply(Time now, NodeId from, peer::ObjectReply&& reply, GatewayEffects& out) {
  const auto at = volumes_.find(reply.vid);
  if (at == volumes_.end()) return;
  at->second->on_reply(now, from, std::move(reply), out.volume);
  collect(now, out);
}

void Gateway::on_lost_copy(Time now, const peer::ObjectRequest& request, GatewayEffects& out) {
  const cluster::Vdi* vdi = state_.find(request.vid);
  if (!vdi || vdi->deleting || state_.generation(request.vid) != request.generation) return;
  if (!serving_ && !volumes_.contains(request.vid)) return;
  const cluster::Member* owner = state_.member(vdi->owner);
  const cluster::Vdi* disk = vdi->predecessor != 0 ? state_.find(vdi->predecessor) : vdi;  // has its successor's owner
  if (jobs_.owns(*vdi))
    volume(now, request.vid, out).on_lost_copy(now, request.oid, request.version != Version{}, out.volume);
  else if (disk && (!owner || !owner->up))
    ask_for_ownership(now, *disk, out);
  collect(now, out);
}

void Gateway::on_cached(Time now, CacheFile::Answer&& answer, GatewayEffects& out) {
  const auto at = volumes_.find(answer.vid);
  if (at == volumes_.end()) return;
  at->second->on_cached(now, std::move(answer), out.volume);
  collect(now, out);
}

// Carries what volumes answer and ask until nothing is left to carry.
void Gateway::collect(Time now, GatewayEffects& out) {
  const auto more = [&] { return !out.volume.done.empty() || !out.volume.asked.empty() || !ancestor_answers_.empty(); };
  do {
    while (more()) {
      std::swap(batch_, out.volume.done);
      auto batch = std::move(batch_);
      for (IoDone& done : batch) answer(now, std::move(done), out);
      batch.clear();
      batch_ = std::move(batch);
      for (AncestorRequest& asked : std::exchange(out.volume.asked, {})) ask_ancestor(now, std::move(asked), out);
      for (AncestorAnswer& each : std::exchange(ancestor_answers_, {})) answer(now, std::move(each), out);
    }
    jobs_.advance_cuts(now, out);
  } while (more() || jobs_.advance_handovers(now, out) || reroute(now, out));
  jobs_.report_scans(out);
  note_woken(out.volume);
}

// Not while the machines follow the log: a request could reach one that has yet to see it.
bool Gateway::reroute(Time now, GatewayEffects& out) {
  if (followed_ != state_.applied || !std::exchange(reroute_, false)) return false;
  route_waiting(now, out);
  return true;
}

void Gateway::answer(Time now, AncestorAnswer&& answer, GatewayEffects& out) {
  IoDone& done = answer.done;
  if (answer.asking_volume == 0) {
    jobs_.on_reclaim_answer(now, answer.asker, done, out);
  } else if (const auto at = volumes_.find(answer.asker);
             at != volumes_.end() && volume_numbers_.at(answer.asker) == answer.asking_volume) {
    at->second->on_ancestor(now, done.ticket, done.status, std::move(done.payload), out.volume);
  }
}

// To whoever asked, or back in line if the volume lost its disk.
void Gateway::answer(Time now, IoDone&& done, GatewayEffects& out) {
  if ((done.ticket & VdiJobs::errand_bit) != 0) return jobs_.on_done(now, std::move(done), out);
  Pending* p = pending_.find(done.ticket);
  if (p) on_left_volume(*p);
  if (p && has_outlasted_entry(state_, p->request)) done.status = Status::stale;
  if (done.status != Status::stale) {
    SD_ASSERT(p, "a volume answers each request once");
    const bool fails = done.status == Status::damaged || done.status == Status::io_error;
    if (fails && p->is_of_client() && may_have_good_copy(p->request)) done.status = Status::away;
    if (done.status == Status::ok && p->is_of_client() && predates_alarm(*p)) done.status = Status::behind;
    p->interrupted = p->interrupted || done.status == Status::away;
  }
  if (done.status == Status::away && pause_for_absent(now, *p)) {
    p->where = Pending::Where::waiting;
    waiting_.insert(done.ticket);
    return;
  }
  if (done.status != Status::stale) {
    const cluster::Vdi* vdi = !waiting_.empty() && p->request.is_change() ? entry_for(state_, *p) : nullptr;
    const bool under_old_lock = vdi && p->lock_index < vdi->lock.index;
    finish(now, done.ticket, done.status, std::move(done.payload), out);
    if (under_old_lock && earlier_changes_are_over(*vdi)) reroute_ = true;
    return;
  }
  if (!p) return;
  p->interrupted = true;
  if (p->from != 0) {
    finish(now, done.ticket, Status::stale, {}, out);
  } else if (p->abandoned) {
    finish(now, done.ticket, Status::unavailable, {}, out);
  } else {
    p->where = Pending::Where::waiting;
    waiting_.insert(done.ticket);
  }
}

void Gateway::abandon(std::uint64_t ticket, GatewayEffects& out) {
  if (SD_BUG(forget_silently) || SD_BUG(keep_abandoned) || SD_BUG(number_is_disk)) return;
  std::vector<std::uint64_t> elsewhere;
  pending_.each([&](std::uint64_t id, Pending& p) {
    if (p.from != 0 || p.asker != 0 || p.ticket != ticket) return;
    p.abandoned = true;
    if (p.where != Pending::Where::volume) elsewhere.push_back(id);
  });
  for (const std::uint64_t id : elsewhere) finish(0, id, Status::unavailable, {}, out);
}

void Gateway::route_waiting(Time now, GatewayEffects& out) {
  if (waiting_.empty()) return;
  for (const std::uint64_t id : std::vector(waiting_.begin(), waiting_.end()))
    if (pending_.find(id)) route(now, id, out);
}

void Gateway::on_state(Time now, GatewayEffects& out) {
  if (const auto* me = state_.member(self_); !me || !me->up) member_since_ = 0;
  if (std::exchange(epoch_, state_.epoch()) != state_.epoch()) epoch_seen_at_ = now;
  forget_retries();
  jobs_.pass_barriers(false, out);
  jobs_.forget_cuts();
  for (auto& [vid, volume] : volumes_) volume->on_state(now, out.volume);
  collect(now, out);
  jobs_.convert(now, out);
  end_unusable_volumes();
  jobs_.forget_ended(now, out);
  std::erase_if(forwarders_, [&](const auto& entry) { return !state_.member(entry.first.first); });
  // Forwarded to a node that is not the owner now, or is again and was not in between; or to a process that is over.
  std::vector<std::uint64_t> lost;
  for (const auto& [number, id] : forwarded_) {
    Pending& p = *pending_.find(id);
    const auto* vdi = state_.find(p.request.vid);
    // After a snapshot the VDI has another entry, which can move by itself. See also route().
    const auto* current = entry_for(state_, p);
    const bool moved = current && current->owner_since != p.owner_index && !SD_BUG(retry_at_snapshots_owner);
    const bool other_entry = moved || (describes_entry(p.request.kind) && current != vdi);
    if (!vdi || other_entry || vdi->owner_since != p.owner_index || !state_.is_up(p.sent_to, p.process))
      lost.push_back(id);
    else if (p.away_in != 0 ? p.away_in != state_.epoch() : was_refused_under_old_lock(current, p))
      p.again_at = next_tick_ = now;
  }
  for (const std::uint64_t id : lost) {
    Pending& p = *pending_.find(id);
    // The same process may come back as the owner: it knows by the number what it has begun.
    if (!p.request.is_change()) forwarded_.erase(std::exchange(p.number, 0));
    p.repeats = p.away_in = 0;
    p.where = Pending::Where::waiting;
    waiting_.insert(id);
  }
  std::erase_if(asked_, [&](const auto& entry) {
    const auto* vdi = state_.find(entry.first);
    return !vdi || vdi->owner == self_;
  });
  erase_some_if(settled_locks_, next_checked_.settled_lock, [&](const auto& entry) {
    const auto* vdi = state_.find(entry.first);
    return !vdi || vdi->owner != self_;
  });
  erase_some_if(settled_keepers_, next_checked_.settled_keeper,
                [&](const auto& entry) { return !state_.keepers.contains(entry.first); });
  followed_ = state_.applied;
  route_waiting(now, out);
  collect(now, out);
}

void Gateway::set_serving(Time now, bool serving, GatewayEffects& out) {
  if (serving == serving_) return;
  // The lease may arrive together with log entries. No volume may serve before it has seen those.
  if (serving) on_state(now, out);
  serving_ = serving;
  for (auto& [vid, volume] : volumes_) volume->set_serving(now, serving && !is_released(vid), out.volume);
  if (serving) jobs_.convert(now, out);
  if (serving) route_waiting(now, out);
  collect(now, out);
}

Time Gateway::next_deadline() const {
  Time next = waiting_.empty() && forwarded_.empty() ? never : next_tick_;
  for (const Volume* volume : awake_) next = std::min(next, volume->next_deadline());
  return std::min(next, jobs_.next_deadline(next_tick_));
}

void Gateway::tick(Time now, GatewayEffects& out) {
  tick_volumes(now, out);
  jobs_.tick(now, out);
  collect(now, out);
  if (now < next_tick_) return;
  next_tick_ = now + retry_interval;
  jobs_.poll(now, out);
  std::vector<std::uint64_t> late;
  for (const auto& [number, id] : forwarded_)
    if (now >= pending_.find(id)->again_at && !waiting_.contains(id)) late.push_back(id);
  for (const std::uint64_t id : late) {
    Pending& p = *pending_.find(id);
    // The disk may have gone on as another entry since, and its lock with it.
    const cluster::Vdi* vdi = entry_for(state_, p);
    // The owner leaves it to this node to refuse a request after a deletion, rollback, demotion or shrink.
    if (!vdi || is_refused_write(*vdi, p.request) || (is_beyond_end(*vdi, p.request) && !SD_BUG(resend_beyond_end)))
      route(now, id, out);
    else if (const Status judged = judge_lock(p, *vdi); judged != Status::ok)
      finish(now, id, judged, {}, out);
    else if (serving_ || !p.request.is_change())
      forward(now, id, p, p.sent_to, out);
  }
  route_waiting(now, out);
  collect(now, out);
}

// Unlike ShardMap::is_here, it makes no assignment.
bool Gateway::is_assigned_here(const cluster::Vdi& vdi) const {
  return shards_.find(cluster::ShardMap::lineage_of(vdi)).value_or(0) == shards_.here();
}

bool Gateway::serves(Vid vid) const {
  const cluster::Vdi* vdi = state_.find(vid);
  if (!serving_ || !vdi || vdi->owner != self_ || !is_assigned_here(*vdi)) return false;
  bool serves = !jobs_.held_by_handover(vid);
  pending_.each([&](std::uint64_t, const Pending& each) {
    serves = serves || (each.where == Pending::Where::volume && each.request.vid == vid);
  });
  return serves;
}

std::map<Vid, Volume::CacheHits> Gateway::cache_hits() const {
  std::map<Vid, Volume::CacheHits> all;
  for (const auto& [vid, volume] : volumes_)
    if (volume->cache_hits().read > 0) all[vid] = volume->cache_hits();
  return all;
}

std::size_t Gateway::checks_under_way() const {
  std::size_t count = 0;
  pending_.each([&](std::uint64_t, const Pending& each) { count += each.request.kind == IoRequest::Kind::check; });
  return count;
}

SweepProgress Gateway::sweep() const {
  SweepProgress sum;
  for (const auto& [vid, volume] : volumes_) {
    const auto one = volume->sweep();
    sum.waiting += one.waiting;
    if (state_.level >= ranges_level && !volume->scans()) continue;
    sum.found += one.found;
    sum.open += one.open;
    sum.at += one.at;
    sum.end += one.end;
  }
  return sum;
}

std::string_view Gateway::check_state() const {
  for (const auto& [vid, volume] : volumes_) {
    if (std::string_view broken = volume->check_state(); !broken.empty()) return broken;
    const cluster::Vdi* vdi = shards_.count() > 1 && volume->usable() ? state_.find(vid) : nullptr;
    if (vdi && !is_assigned_here(*vdi)) return "a volume runs in the shard of its VDI";
  }
  if (std::string_view broken = jobs_.check_state(); !broken.empty()) return broken;
  for (const std::uint64_t id : waiting_) {
    const Pending* pending = pending_.find(id);
    if (!pending || pending->where != Pending::Where::waiting) return "what waits is a request that waits";
  }
  for (const auto& [number, id] : forwarded_) {
    const Pending* pending = pending_.find(id);
    if (!pending || pending->where == Pending::Where::volume || pending->number != number)
      return "what was forwarded is a request under that number";
    if (pending->where == Pending::Where::waiting && !waiting_.contains(id)) return "a request is in one place";
    if (number >= next_number_) return "a number is given out before it is used";
  }
  return {};
}

}  // namespace sd
