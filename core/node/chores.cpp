#include "core/node/chores.hpp"

#include <algorithm>
#include <utility>

#include "core/base/sim_bug.hpp"
#include "core/replication/repair_request.hpp"
#include "core/volume/check.hpp"

namespace sd {

void Chores::tick(Time now, std::uint64_t wall_s, bool member, bool serving) {
  wall_s_ = wall_s;
  if (member) purge_deleted(now);
  if (serving) remove_spent_remains(now);
  collector_.tick(now, serving && !node_.state.recovery_off, requests_);
  // Data can be newer than the checksums that a damaged journal has left. Recovery replaces both, and a whole pass
  // follows.
  const bool lost_writes = node_.store.lost_writes() != 0;
  if (member && !std::exchange(has_resumed_, true) && !lost_writes && node_.state.scrubs.contains(node_.self))
    scrub_.resume(node_.state.scrubs.at(node_.self));
  if (lost_writes) has_resumed_ = true;
  may_scrub_ = serving && !lost_writes;
  scrub(now);
}

std::optional<cluster::MarkScrub> Chores::scrub_mark(Time now, bool stopping) {
  const auto position = node_.state.level >= scrub_level ? scrub_.to_save(now, stopping) : std::nullopt;
  return position ? std::optional(cluster::MarkScrub{node_.self, *position}) : std::nullopt;
}

std::uint32_t Chores::scrub_period_s() const {
  return node_.state.scrub_period_s != 0 ? node_.state.scrub_period_s : cluster::default_scrub_period_s;
}

std::optional<IoRequest> Chores::on_reply(Time now, NodeId from, peer::ObjectReply&& reply) {
  if (reply.asker == peer::Asker::collector) {
    collector_.on_reply(now, from, std::move(reply), requests_);
    return {};
  }
  if (from != node_.self) return {};  // the other two ask nobody else
  if (reply.asker == peer::Asker::scrub) {
    std::optional<IoRequest> check = on_scrubbed(reply);
    if (reply.status == Status::ok) scrub(now);  // ticks alone would allow only ten objects a second
    return check;
  }
  node_.purge.on_removed(reply.vid);
  return {};
}

void Chores::purge_deleted(Time now) {
  std::vector<peer::ObjectRequest> requests;
  const auto stored = [&](Oid from, std::size_t most) { return node_.store.objects_from(from, most); };
  const auto busy = [&](Vid vid) { return node_.replica.works_on(vid); };
  node_.purge.tick(node_.state, stored, busy, requests);
  for (peer::ObjectRequest& request : requests) {
    request.asker = peer::Asker::purge;
    node_.replica.on_request(now, node_.self, std::move(request), true, node_.replica_fx);
  }
}

// Remains are kept while the log has a loss of their object, or may yet get one.
void Chores::remove_spent_remains(Time now) {
  constexpr std::size_t looks_per_tick = 64;
  const cluster::State& state = node_.state;
  const std::vector<Oid> stored = node_.store.objects_from(next_remains_, looks_per_tick);
  constexpr Oid first_of_data = Oid{}.remains(), first_of_indexes = Oid::index_object(0, 0).remains();
  const auto end = std::ranges::find_if_not(stored, &Oid::is_remains);
  if (end == stored.begin()) next_remains_ = next_remains_ < first_of_indexes ? first_of_indexes : first_of_data;
  for (const Oid remains : std::ranges::subrange(stored.begin(), end)) {
    next_remains_ = {remains.value + 1};
    const Oid oid = remains.original();
    const cluster::Vdi* vdi = state.find(oid.vid());
    if (!vdi || vdi->deleting || cluster::is_unassessed(state, *vdi, ObjectRange::of(vdi->vid)) ||
        !cluster::is_clean(state, vdi->pool, ObjectRange::of(oid)))
      continue;
    if (const cluster::LossRecord* loss = cluster::loss_of(state, vdi->vid))
      if (oid.is_data() ? loss->ranges.has_declared(oid.index()) : loss->ranges.has_declared()) continue;
    peer::ObjectRequest request;
    request.asker = peer::Asker::purge;
    request.op = peer::ObjectRequest::Op::remove;
    request.vid = vdi->vid;
    request.generation = state.generation(vdi->vid);
    request.oid = remains;
    node_.replica.on_request(now, node_.self, std::move(request), true, node_.replica_fx);
  }
}

void Chores::scrub(Time now) {
  if (!may_scrub_) return;
  const cluster::State& state = node_.state;
  const auto wanted = [&](Oid oid) {
    const auto* vdi = state.find(oid.vid());
    return vdi && !vdi->deleting && !oid.is_remains() && !SD_BUG(scrub_nothing);
  };
  const auto stored = [&](Oid from, std::size_t most) { return node_.store.objects_from(from, most); };
  const Scrub::Circumstances node{scrub_every_ != 0 ? scrub_every_ : seconds(scrub_period_s()), wall_s_,
                                  node_.store.stats().objects, node_.replica.stats().scanned_bytes};
  const auto oid = scrub_.next(now, node, stored, wanted);
  if (!oid) return;
  peer::ObjectRequest request = whole_repair(state, node_.placement.of(state, oid->vid()), node_.self, *oid);
  request.asker = peer::Asker::scrub;
  node_.replica.on_request(now, node_.self, std::move(request), true, node_.replica_fx);
}

// Only the disk's owner can see whether the strips of an object fit each other, since nothing may be written meanwhile.
// It is asked for a check by one of the members, each time that this one has read its own strip.
std::optional<IoRequest> Chores::on_scrubbed(const peer::ObjectReply& reply) {
  const auto oid = scrub_.under_way();
  const auto* vdi = oid ? node_.state.find(oid->vid()) : nullptr;
  // Not while a disk moves to this code: what is there of it may be half of an attempt.
  const bool settled = vdi && (vdi->is_disk() || (vdi->sealed && !vdi->deleting));
  const bool first_strip = settled && vdi->redundancy(*oid).coded() && reply.strip == 1;
  // The check peers the object, so an owner that has missed the trim removes it.
  const bool emptied = settled && node_.state.level >= trim_level && oid->is_data() && reply.strip == 0 &&
                       reply.exists && reply.read.blocks == 0;
  if (!(first_strip || emptied) || reply.status != Status::ok || comparing_ || SD_BUG(scrub_ignores_parity)) {
    scrub_.on_read(reply.status, node_.replica.stats().scanned_bytes);
    return {};
  }
  IoRequest check;
  check.kind = IoRequest::Kind::check;
  check.vid = oid->vid();
  check.created_index = vdi->known_as;
  check.offset = std::uint64_t{oid->index()} * limits::object_size;
  check.length = 1;
  comparing_ = *oid;
  return check;
}

// All its reading counts, at whichever member: each strip was read once by itself, and once to be compared.
void Chores::on_compared(const IoDone& done) {
  if (std::exchange(comparing_, std::nullopt) != scrub_.under_way()) return;
  const auto answer = decode_check_answer(joined(done.payload, node_.pool).text());
  const std::uint64_t elsewhere = done.status == Status::ok && answer ? 2 * answer->counts.bytes : 0;
  scrub_.on_read(done.status, node_.replica.stats().scanned_bytes + elsewhere);
}

void Chores::describe(RecoveryStatus& r) const {
  r.collected = collector_.done();
  const CollectorStats& collected = collector_.stats();
  r.removed = collected.removed;
  r.leftovers = collected.leftovers;
  r.orphans = collected.orphans;
  r.kept = collected.kept;
  r.scrub_passes = scrub_.passes();
  r.scrubbed_objects = scrub_.objects();
  r.scrub_left = scrub_.left(node_.store.stats().objects);
  r.scrub_period_s = scrub_period_s();
  const std::uint64_t began_s = scrub_.position().began_s;
  r.scrub_age_s = began_s == 0 ? 0 : wall_s_ - std::min(wall_s_, began_s);
}

}  // namespace sd
