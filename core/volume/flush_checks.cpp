#include "core/volume/flush_checks.hpp"

#include <set>

#include "core/base/sim_bug.hpp"

namespace sd::volume_detail {

namespace {
constexpr std::size_t flush_check_steps = 2048, flush_check_peerings = 16;
}  // namespace

void FlushChecks::on_sync_reply(NodeId from, const peer::ObjectReply& reply) {
  if (reply.status != Status::ok) return;
  if (const std::uint64_t through = reply.blind_through | reply.chunks; through != 0)
    blind_through_[from] = through;
  else
    blind_through_.erase(from);
}

// --- Which objects are exposed

// So is the failed drive of a node that runs on, because it can be taken back.
bool FlushChecks::is_awaited(const Period& period, NodeId member) const {
  if (!context_.takes_writes(member)) return !period.given_up(member);
  return context_.state.level >= ranges_level && is_steady(period, member) && !has_writes(period, member) &&
         period.record.log_index >= context_.state.forced_at && !SD_BUG(flush_skips_failed_drive);
}

bool FlushChecks::is_steady(const Period& period, NodeId member) const {
  return context_.takes_writes(member) && context_.state.is_up(member, period.incarnation(member));
}

// As in peering, a restarted replica suffices once the absent ones have been waited for.
bool FlushChecks::has_writes(const Period& period, NodeId member) const {
  const auto blind = blind_through_.find(member);
  if (!context_.takes_writes(member) || (blind != blind_through_.end() && blind->second >= period.record.log_index))
    return false;
  return is_steady(period, member) || context_.gives_up_unflushed();
}

std::span<const FlushChecks::Period> FlushChecks::periods_since(std::uint64_t generation) const {
  std::span periods = context_.history();
  while (periods.size() > 1 && periods[1].record.log_index <= generation) periods = periods.subspan(1);
  return periods;
}

// The replicas of an object are in different zones.
bool FlushChecks::may_expose(const Period& period, std::size_t excluded) const {
  bool awaits = false;
  std::set<std::uint32_t> weak_zones;
  for (const cluster::RingMember& member : period.record.members) {
    awaits = awaits || (member.up && is_awaited(period, member.id));
    if (!member.up || !has_writes(period, member.id)) weak_zones.insert(member.zone);
  }
  const auto too_few = [&](Redundancy redundancy) {
    return std::min<std::size_t>(redundancy.size(), period.ring.zones()) <
           weak_zones.size() + excluded + redundancy.data;
  };
  return awaits && (too_few(context_.data_redundancy) || too_few(context_.other_redundancy));
}

bool FlushChecks::must_commit(const Period& period) const {
  const auto may_lack = [&](const cluster::RingMember& member) { return member.up && !is_steady(period, member.id); };
  return context_.data_redundancy.coded() && std::ranges::any_of(period.record.members, may_lack);
}

bool FlushChecks::exposes(const Period& period, Oid oid, const Check& check) const {
  const Redundancy redundancy = context_.redundancy(oid);
  const ActingSet acting = period.acting(oid, redundancy.size());
  if (acting.size() < redundancy.data) return false;  // it could not be written
  const auto steady = [&](NodeId member) { return is_steady(period, member); };
  if (check.commits && redundancy.coded() && !std::ranges::all_of(acting, steady)) return true;
  const auto holders = std::ranges::count_if(acting, [&](NodeId member) { return has_writes(period, member); });
  return static_cast<std::size_t>(holders) < redundancy.data + check.excluded &&
         std::ranges::any_of(acting, [&](NodeId member) { return is_awaited(period, member); });
}

// --- Checking a request

FlushChecks::Check FlushChecks::check_for(const Io& io) const {
  const cluster::Vdi& vdi = *context_.state.find(context_.vid);
  const bool fua = io.kind != IoRequest::Kind::flush;
  Check check;
  check.generation = context_.generation;
  check.spans = fua && io.began_in != context_.generation;
  check.since = context_.unflushed.carries_any() ? context_.unflushed.carried_since() : context_.generation;
  check.since = std::max(check.spans ? std::min(check.since, io.began_in) : check.since, vdi.created_index);
  check.excluded = check.spans ? context_.shortfall.most_lacking() : 0;
  const std::uint64_t bytes = io.kind == IoRequest::Kind::layers ? io.length * limits::object_size : io.length;
  const std::uint64_t first = fua ? io.offset / limits::object_size : 0;
  const std::uint64_t end = fua ? (io.offset + bytes + limits::object_size - 1) / limits::object_size : vdi.objects();
  const std::uint64_t data = Oid::data(context_.vid, 0).value, index = Oid::index_object(context_.vid, 0).value;
  check.next = check.next_pending = {data + first};
  check.data_end = {data + end};
  check.index_begin = {index + first / limits::index_entries_per_object};
  check.index_end = {index + (end + limits::index_entries_per_object - 1) / limits::index_entries_per_object};
  return check;
}

bool FlushChecks::on_synced(std::uint64_t id) {
  const Io& io = *requests_.find(id);
  context_.unflushed.on_synced(io.sync_mark);
  if (!context_.unflushed.carries_any() && io.began_in == context_.generation) return true;
  Check check = check_for(io);
  const bool whole = io.kind == IoRequest::Kind::flush, checked = io.checked_in == context_.generation;
  bool exposed = false, uncommitted = false;
  for (const Period& period : periods_since(check.since)) {
    exposed = exposed || may_expose(period, check.excluded);
    uncommitted = uncommitted || must_commit(period);
  }
  // A sync that began in an earlier generation misses the last writes of that generation.
  if (io.synced_in == context_.generation && ((!exposed && !uncommitted) || (checked && whole)))
    context_.unflushed.clear_carried();
  // The owner's own flushes are repeated if the generation changes.
  if (checked || io.internal || SD_BUG(flush_skips_absent)) return true;
  if (uncommitted && whole && context_.unflushed.carries_all()) {
    if (context_.state.level >= listing_level)
      check.pending = std::make_unique<ReplicaLists>(context_, ObjectRange::of(context_.vid), true);
  } else {
    check.commits = uncommitted && (whole || check.spans);
  }
  if (!exposed && !check.commits) check.next = check.index_end;
  if (check.next == check.index_end && !check.pending) return true;
  checks_.emplace(id, std::move(check));
  return false;
}

ReplicaLists* FlushChecks::lists_of(std::uint64_t op) {
  for (auto& [io, check] : checks_)
    if (check.pending && check.pending->op() == op) return check.pending.get();
  return nullptr;
}

bool FlushChecks::can_step(Check& check) {
  const bool ends = check.status != Status::ok || check.generation != context_.generation;
  if (ends || check.next_pending >= check.data_end) check.pending.reset();
  if (ends || check.peering >= flush_check_peerings) return false;
  return check.pending ? check.pending->cover(check.next_pending) : check.next < check.index_end;
}

// Passes one object, or a range without writes.
void FlushChecks::step(std::uint64_t io, Check& check) {
  if (check.pending) {
    const Oid oid = check.next_pending;
    check.next_pending = check.pending->next({oid.value + 1});
    if (check.pending->may_be_pending(oid)) peer(io, check, oid);
    return;
  }
  if (check.next >= check.data_end) check.next = std::max(check.next, check.index_begin);
  const Oid end = check.next < check.data_end ? check.data_end : check.index_end;
  const Oid oid = check.spans ? check.next : context_.unflushed.next_carried(check.next).value_or(end);
  check.next = std::min(end, {oid.value + 1});
  if (oid >= end) return;
  if (oid.is_data() && index_.is_blank(oid.index())) {
    check.next = {oid.value + limits::index_entries_per_object - oid.index() % limits::index_entries_per_object};
    return;
  }
  if (std::ranges::any_of(periods_since(check.since),
                          [&](const Period& period) { return exposes(period, oid, check); }))
    peer(io, check, oid);
}

void FlushChecks::peer(std::uint64_t io, Check& check, Oid oid) {
  replication::Op op;
  op.kind = replication::Op::Kind::peer;
  op.cause = {.purpose = replication::Op::Cause::Purpose::flush, .io = io, .entry = oid.index()};
  const std::uint64_t id = context_.ops.insert(std::move(op));
  ++check.peering;
  if (oid.is_data())
    host_.admit(id);
  else
    objects_.enqueue(objects_.get(oid), id);
}

void FlushChecks::on_peered(const replication::Op& op, Status status) {
  Check& check = checks_.at(op.cause.io);
  --check.peering;
  // Peering has found the writes on running nodes, and only could not copy them. Without an object, the index failed.
  const bool found = status == Status::no_space && op.object != nullptr;
  if (status != Status::ok && status != Status::not_found && !found) check.status = status;
}

bool FlushChecks::advance() {
  bool more = false;
  for (auto at = checks_.begin(); at != checks_.end();) {
    const std::uint64_t io = at->first;
    Check& check = at->second;
    for (std::size_t steps = 0; steps < flush_check_steps && can_step(check); ++steps) step(io, check);
    more = more || can_step(check);
    if (!can_step(check) && !check.pending && check.peering == 0) {
      end(io, checks_.extract(at).mapped());
      more = more || checks_.contains(io);
    }
    at = checks_.upper_bound(io);
  }
  return more;
}

void FlushChecks::end(std::uint64_t io, const Check& check) {
  if (check.status != Status::ok) return host_.fail_flush(io, check.status);
  requests_.find(io)->checked_in = check.generation;
  host_.start_flush(io);
}

}  // namespace sd::volume_detail
