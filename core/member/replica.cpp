#include "core/member/replica.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/cluster/loss_record.hpp"
#include "core/member/exclusion.hpp"
#include "core/member/keep_remains.hpp"
#include "core/member/lister.hpp"
#include "core/member/pull.hpp"
#include "core/member/rebuild.hpp"
#include "core/member/repair.hpp"
#include "core/replication/repair_request.hpp"

namespace sd {

using member_detail::Exclusion;
using member_detail::Look;
using member_detail::Pull;
using member_detail::Rebuild;
using member_detail::Repair;
using member_detail::Served;

namespace {

constexpr std::size_t max_parked = 4096;
constexpr std::size_t max_parked_bytes = 64u << 20;
constexpr Time tick_interval = milliseconds(100);
constexpr std::size_t max_pulls_for_retries = 16;  // while so many are in flight, owners do not begin retrying

}  // namespace

Replica::Replica(NodeId self, BufferPool& pool, Disks& store, const cluster::State& state,
                 const cluster::Placement& placement)
    : context_(self, pool, store, state, placement), server_(context_) {}

void Replica::enter(Time now, ReplicaEffects& out) {
  context_.now = now;
  context_.out = &out;
}

// --- Requests

void Replica::on_request(Time now, NodeId from, Request&& request, bool member, ReplicaEffects& out) {
  enter(now, out);
  member_ = member;
  admit(from, std::move(request), member);
}

void Replica::on_digest_request(Time now, NodeId from, peer::DigestRequest&& request, bool member,
                                ReplicaEffects& out) {
  enter(now, out);
  member_ = member;
  digests_.on_request(from, std::move(request));
  digests_.advance(member);
  settle();
}

void Replica::admit(NodeId from, Request&& request, bool member) {
  const std::uint64_t current = context_.state.generation(request.vid);
  if (request.generation > current || !member) {
    park(from, std::move(request), current);
    return;
  }
  const auto* vdi = context_.state.find(request.vid);
  const bool deleted = vdi && vdi->deleting && request.op != Request::Op::remove;
  // An owner that was removed keeps its idle VDIs, and may still read the log. What it sent now, no survey would see.
  const bool removed = request.asker == peer::Asker::owner && context_.state.level >= ranges_level && vdi &&
                       !context_.state.is_up(vdi->owner);
  SD_SOMETIMES(request.generation < current, request_refused);
  if (((request.generation < current || removed) && !SD_BUG(ignore_generation)) || deleted) {
    context_.answer(from, context_.reply_to(request, Status::stale));
    return;
  }
  // Of a deleted disk nobody needs to know which copy counts: the purge comes again for the other one.
  const bool ends = vdi && vdi->deleting && !context_.store.mover().moving();
  const bool held = context_.store.holds_back(request.oid) ||
                    (request.op == Request::Op::set_aside && context_.store.holds_back(request.oid.remains()));
  if (held && !ends) {
    SD_SOMETIMES(true, request_waits_for_disk);
    park(from, std::move(request), current);
    return;
  }
  const auto job = context_.copying.find(request.oid.original());
  const bool is_copying = job != context_.copying.end();
  if (is_copying && copying(job->second)->holds_requests()) return park(from, std::move(request), current);
  if (context_.reserve.missing() > 0 && is_fenced(from, request)) return;
  switch (request.op) {
    case Request::Op::space: answer_space(from, request); return;
    case Request::Op::set_aside:
    case Request::Op::exclude:
    case Request::Op::pull:
    case Request::Op::repair: start_copying(from, std::move(request)); return;
    case Request::Op::in_flight:
    case Request::Op::show_receipts:
    case Request::Op::keep_receipts:
    case Request::Op::unnamed:
    case Request::Op::lost: return;  // for an owner, not for a member
    default: server_.start(from, std::move(request), is_copying); return;
  }
}

// Answers a request that would undo an exclusion.
bool Replica::is_fenced(NodeId from, const Request& request) {
  const Request::Op op = request.op;
  const bool first_write = (op == Request::Op::write || op == Request::Op::zero) && request.previous == Version{};
  if ((first_write || op == Request::Op::pull) && context_.reserve.fences(request)) {
    context_.answer(from, context_.reply_to(request, first_write ? Status::behind : Status::no_space, std::nullopt));
    return true;
  }
  // An owner of release 0.2.0 names no round even when it removes the whole object.
  const bool rounds_are_named = request.previous != Version{} || context_.state.level >= retries_level;
  if (op == Request::Op::collect && rounds_are_named && context_.reserve.fences_removal(request)) {
    context_.answer(from, context_.reply_to(request, Status::behind, std::nullopt));
    return true;
  }
  if (op == Request::Op::collect && SD_BUG(refused_removal_ends_exclusion)) context_.reserve.forget(request.oid);
  return false;
}

void Replica::answer_space(NodeId from, const Request& request) {
  if (request.trims) {
    context_.answer(from, context_.reply_to(request, reserve_low_ ? Status::no_space : Status::ok, std::nullopt));
    return;
  }
  const Status status = !context_.reserve.fits(limits::object_size)        ? Status::no_space
                        : context_.copying.size() >= max_pulls_for_retries ? Status::busy
                                                                           : Status::ok;
  context_.answer(from, context_.reply_to(request, status, std::nullopt));
}

bool Replica::wants_new_epoch(Time now) {
  if (context_.reserve.missing() == 0 || now < next_epoch_request_) return false;
  // An epoch opens all ranges again, so a recovery is interrupted only rarely.
  constexpr Time between_interruptions = seconds(600);
  const bool wanted =
      context_.reserve.misses_clean_object(context_.state, now < next_epoch_request_ + between_interruptions);
  if (wanted) next_epoch_request_ = now + seconds(1);
  return wanted;
}

// The sender knows more of the cluster log than this node. It repeats its request, so what does not fit may go.
void Replica::park(NodeId from, Request&& request, std::uint64_t current) {
  if (request.generation > current && request.generation <= context_.state.applied) return;  // of a disk that is gone
  const std::size_t bytes = total_size(request.payload);
  SD_SOMETIMES(true, request_parked);
  if (parked_.requests.size() >= max_parked || parked_.bytes + bytes > max_parked_bytes) return;
  parked_.bytes += bytes;
  parked_.requests.emplace_back(from, std::move(request));
}

bool Replica::works_on(Vid vid) const {
  bool found = false;
  context_.jobs.each([&](std::uint64_t, const member_detail::Job& job) {
    if (const auto* served = std::get_if<Served>(&job)) found = found || served->request.vid == vid;
    if (const auto* copy = std::get_if<std::unique_ptr<Copying>>(&job)) found = found || (*copy)->request().vid == vid;
  });
  return found;
}

void Replica::on_state(Time now, bool member, ReplicaEffects& out) {
  enter(now, out);
  member_ = member;
  context_.store.keep_versions(context_.state.level >= listing_level);
  context_.throttle.allow_adapting(context_.state.level >= ranges_level);
  context_.reserve.follow(context_.state);
  if (member) forget_losses();
  admit_parked();
  digests_.advance(member);
  settle();
}

// A loss is over when every object that this node could have had was clean after it.
void Replica::forget_losses() {
  const cluster::State& state = context_.state;
  Disks& store = context_.store;
  if (!store.missing_since() && store.lost_writes() == 0) return;
  const std::uint64_t told = state.level >= ranges_level ? state.member(context_.self)->changed_at : 0;
  bool misses = false, blind = false, recovered = told > store.missing_since().value_or(0);
  for (const auto& [id, pool] : state.pools) {
    const auto& periods = context_.placement.of(id).periods();
    if (std::ranges::none_of(periods, [&](const auto& each) { return each.incarnation(context_.self) != 0; })) continue;
    blind = blind || context_.blind_through(id, ObjectRange::all(), true) != 0;
    (store.missing_since() && context_.ends_drive_loss(periods.front()) ? recovered : misses) = true;
  }
  if (recovered && !misses) store.miss_nothing();
  if (!blind) store.set_lost_writes(0);
}

void Replica::admit_parked() {
  Parked waiting = std::exchange(parked_, {});
  for (auto& [from, request] : waiting.requests) admit(from, std::move(request), member_);
}

// --- Requests that other shards serve

// Whatever makes `admit` or the server hold back a read or a later write must show here.
void Replica::describe_rules(bool member, DirectRules& rules) const {
  rules.held = server_.first_writes();
  for (const auto& [oid, job] : context_.copying) rules.held.push_back(oid);
  rules.open = member && context_.reserve.missing() == 0 && context_.store.list_held(rules.held);
  std::ranges::sort(rules.held);
  rules.full = context_.full;
  rules.nearly_full = context_.nearly_full;
  rules.drives = context_.store.drive_map();
}

void Replica::on_direct_report(Time now, const DirectReport& report, ReplicaEffects& out) {
  enter(now, out);
  context_.throttle.on_foreground(now, report.requests);
  context_.throttle.on_served(report.time, report.requests);
  for (const auto& [oid, version] : report.in_the_way) context_.tell_left_pending(oid, version);
  for (const Oid oid : report.incomplete) {
    Request read;
    read.vid = oid.vid();
    read.oid = oid;
    context_.tell_owner(0, read);
  }
}

// --- Objects that move from disk to disk

void Replica::rebalance(Time now, ReplicaEffects& out) {
  enter(now, out);
  move_next();
  surplus_.tick(context_);
  settle();
}

bool Replica::uses(Oid oid) const {
  if (context_.copying.contains(oid.original())) return true;
  bool found = false;
  context_.jobs.each([&](std::uint64_t, const member_detail::Job& job) {
    if (const auto* served = std::get_if<Served>(&job)) found = found || served->request.oid == oid;
  });
  return found;
}

void Replica::move_next() {
  if (!context_.throttle.take(context_.now, 0, context_.state.recovery_rates)) return;
  // Until it has joined, a node may not know the level, which says whether the older of two copies is set aside.
  const bool knows_level = member_ || context_.state.level >= disasters_level;
  const auto next = context_.store.mover().next_to_move(
      [&](Oid oid) { return !uses(oid) && (knows_level || !context_.store.holds_back(oid)); });
  if (!next) return;
  disks::RemainsRules remains;
  if (context_.state.level >= disasters_level) {
    const cluster::LossRecord* record = cluster::loss_of(context_.state, next->vid());
    remains = {member_detail::holder_tag(context_), !member_ || (record && record->ranges.has_declared(next->index()))};
  }
  context_.store.mover().move(context_.now, *next, context_.jobs.insert(member_detail::Moving{}), context_.out->store,
                              remains);
}

void Replica::on_moving(std::uint64_t id, StoreDone&& done) {
  const std::uint64_t before = context_.store.mover().moved_bytes();
  if (!context_.store.mover().on_moving(context_.now, std::move(done), context_.out->store)) return;
  context_.jobs.erase(id);
  context_.throttle.take(context_.now, context_.store.mover().moved_bytes() - before, context_.state.recovery_rates);
  moved_ = true;
  const auto damaged = context_.store.mover().take_damaged();
  if (!damaged || !context_.state.find(damaged->vid())) return;
  if (damaged->is_remains()) return context_.store.mover().on_repaired(*damaged, true);  // no other copy is known
  Request repair =
      whole_repair(context_.state, context_.placement.of(context_.state, damaged->vid()), context_.self, *damaged);
  repair.asker = peer::Asker::member;
  repair.background = true;
  if (member_) admit(context_.self, std::move(repair), member_);
}

// --- Pulls and repairs

void Replica::start_copying(NodeId from, Request&& request) {
  const Redundancy redundancy = context_.redundancy(request.oid);
  if (redundancy.coded()) {
    request.redundancy = redundancy;
    request.strip = context_.key_of(request.oid, request.strip).strip;
  } else {
    request.strip = 0;
  }
  if (joins_other(from, request)) return;
  const bool pull = request.op == Request::Op::pull;
  const Oid oid = request.oid;
  // An owner below reserve_level cannot do without this replica. It retries, and says so if a guest needs the object.
  if (pull && !request.keep_reserve && request.background && !context_.store.holds(oid) &&
      context_.store.space_left() < context_.reserve.kept_free() + context_.copying.size() * limits::object_size) {
    context_.answer(from, context_.reply_to(request, Status::busy, std::nullopt));
    return;
  }
  const std::uint64_t id = context_.jobs.insert(std::unique_ptr<Copying>{});
  std::unique_ptr<Copying> made;
  if (pull && request.strip != 0)
    made = std::make_unique<Rebuild>(context_, id, from, std::move(request));
  else if (pull)
    made = std::make_unique<Pull>(context_, id, from, std::move(request));
  else if (request.op == Request::Op::exclude)
    made = std::make_unique<Exclusion>(context_, id, from, std::move(request));
  else if (request.op == Request::Op::set_aside)
    made = std::make_unique<member_detail::KeepRemains>(context_, id, from, std::move(request));
  else
    made = std::make_unique<Repair>(context_, id, from, std::move(request));
  Copying& started = *made;
  *context_.jobs.find(id) = std::move(made);
  context_.copying[oid] = id;
  act(id, started.start());
}

// One at a time for each object: a repeated pull takes over the one under way, another one has to wait for its end. A
// repair does not wait: what is under way sees to it, or the next reader asks again.
bool Replica::joins_other(NodeId from, const Request& request) {
  const auto active = context_.copying.find(request.oid);
  if (active == context_.copying.end()) return false;
  const std::uint64_t id = active->second;
  Copying& other = *copying(id);
  if (request.op == Request::Op::repair || request.op == Request::Op::set_aside) {
    context_.answer(from, context_.reply_to(request, Status::busy));
    return true;
  }
  const bool excluding = other.request().op == Request::Op::exclude;
  if (other.request().version == request.version && other.request().generation == request.generation &&
      other.request().strip == request.strip && excluding == (request.op == Request::Op::exclude)) {
    SD_SOMETIMES(true, pull_repeated);
    act(id, other.take_over(from, request));
    return true;
  }
  if (!excluding) other.fail(Status::busy);
  if (excluding || other.request().op == Request::Op::pull) {  // without a reply, the owner would wait for its timeout
    context_.answer(from, context_.reply_to(request, Status::busy, std::nullopt));
    return true;
  }
  // A repair may stop anywhere, and an owner does not wait for one.
  context_.copying.erase(active);
  if (other.may_end()) act(id, other.failed());
  return false;
}

Replica::Copying* Replica::copying(std::uint64_t id) {
  auto* job = context_.jobs.find(id);
  auto* found = job ? std::get_if<std::unique_ptr<Copying>>(job) : nullptr;
  return found ? found->get() : nullptr;
}

const Replica::Copying* Replica::copying(std::uint64_t id) const {
  const auto* job = context_.jobs.find(id);
  const auto* found = job ? std::get_if<std::unique_ptr<Copying>>(job) : nullptr;
  return found ? found->get() : nullptr;
}

void Replica::update_reserve(const Copying& ended, Status status) {
  member_detail::Reserve& reserve = context_.reserve;
  const Request& request = ended.request();
  reserve.release(ended.claimed());
  if (request.op == Request::Op::pull && status == Status::ok) reserve.forget(request.oid);
  if (context_.state.level < reserve_level || request.generation != context_.state.generation(request.vid)) return;
  if (request.op == Request::Op::pull && status == Status::no_space) reserve.on_no_space(request.oid);
  if (request.op == Request::Op::exclude && status == Status::ok) reserve.on_excluded(request);
}

void Replica::act(std::uint64_t id, Copying::Next next) {
  switch (next.kind) {
    case Copying::Next::Kind::go_on: return;
    case Copying::Next::Kind::repair: go_on_as_repair(id); return;
    case Copying::Next::Kind::finished: break;
  }
  const Copying& ended = *copying(id);
  const auto at = context_.copying.find(ended.request().oid);
  if (at != context_.copying.end() && at->second == id) context_.copying.erase(at);
  moved_ = moved_ || ended.holds_requests();
  update_reserve(ended, next.status);
  if (ended.request().op == Request::Op::pull && next.status == Status::ok) context_.copy_ended_at = context_.now;
  if (ended.request().op == Request::Op::exclude && next.status == Status::no_space) refused_marker_ = true;
  Reply reply = context_.reply_to(ended.request(), next.status, next.info);
  reply.read = ended.blocks_read();
  if (ended.request().op == Request::Op::repair) reply.chunks = ended.chunks_read();
  // The other strips never fit an outdated one, so a search that has timed out counts as a try.
  const bool searched_in_vain =
      next.status == Status::unavailable && reply.read.damaged > 0 && !SD_BUG(move_repairs_for_ever);
  if (ended.request().op == Request::Op::repair && ended.request().asker == peer::Asker::member &&
      (next.status == Status::ok || next.status == Status::damaged || searched_in_vain))
    context_.store.mover().on_repaired(ended.request().oid, reply.read.damaged > 0);
  reply.digest = ended.digest();
  context_.answer(ended.from(), std::move(reply));
  context_.jobs.erase(ended.differences_job());
  context_.jobs.erase(id);
}

void Replica::go_on_as_repair(std::uint64_t id) {
  Copying& pull = *copying(id);
  const NodeId from = pull.from();
  auto repair = std::make_unique<Repair>(context_, id, from, pull.take_request());
  Copying& started = *repair;
  *context_.jobs.find(id) = std::move(repair);
  act(id, started.start());
}

// --- Answers

void Replica::on_store(Time now, ReplicaEffects& out) {
  enter(now, out);
  settle();
}

void Replica::settle() {
  auto& done = context_.out->store.done;
  do {
    while (!done.empty()) {
      std::swap(batch_, done);
      for (auto& one : batch_) on_store_done(std::move(one));
      batch_.clear();
    }
    if (!context_.pages.empty()) {
      for (const member_detail::ListJob& page : context_.pages) digests_.on_listed(page);
      context_.pages.clear();
    }
    if (!std::exchange(moved_, false)) return;
    admit_parked();
    if (context_.store.mover().moved_objects() != moved_objects_) move_next();  // what failed is tried again later
    moved_objects_ = context_.store.mover().moved_objects();
  } while (true);
}

void Replica::on_store_done(StoreDone&& done) {
  if (done.ticket >= Disks::local_tickets) return context_.out->local_answers.push_back(std::move(done));
  if (!context_.store.ended(done)) return;
  const std::uint64_t id = done.ticket;
  member_detail::Job* job = context_.jobs.find(id);
  SD_ASSERT(job, "the store answers each ticket once");
  if (auto* served = std::get_if<Served>(job)) {
    if (server_.on_store(id, *served, std::move(done))) context_.jobs.erase(id);
  } else if (auto* copy = std::get_if<std::unique_ptr<Copying>>(job)) {
    act(id, (*copy)->on_store(std::move(done)));
  } else if (std::get_if<member_detail::ListJob>(job)) {
    member_detail::on_drive_listed(context_, id, done);
  } else if (std::get_if<member_detail::ListQuery>(job)) {
    member_detail::on_list_query(context_, id, done);
  } else if (const auto* flush = std::get_if<member_detail::DigestFlush>(job)) {
    digests_.on_flushed(*flush, done.status);
    context_.jobs.erase(id);
  } else if (std::get_if<member_detail::Moving>(job)) {
    on_moving(id, std::move(done));
  } else {
    const auto ended = context_.jobs.take(id);
    const Look* look = std::get_if<Look>(&*ended);
    if (Copying* parent = look ? copying(look->parent) : nullptr)
      act(look->parent, parent->on_look(*look, std::move(done)));
  }
}

void Replica::on_reply(Time now, NodeId from, Reply&& reply, ReplicaEffects& out) {
  enter(now, out);
  const member_detail::Job* job = context_.jobs.find(reply.id);
  const auto* question = job ? std::get_if<member_detail::Differences>(job) : nullptr;
  const std::uint64_t id = question ? question->parent : reply.id;
  // An earlier process of this node gave its jobs the same numbers, and answers to those may still come. Each start
  // begins a new generation.
  if (Copying* copy = copying(id); copy && reply.generation == copy->request().generation)
    act(id, question ? copy->on_differences(from, std::move(reply)) : copy->on_reply(from, std::move(reply)));
  settle();
}

// --- Time

Time Replica::next_deadline() const {
  const Time next = digests_.next_deadline();
  if (context_.copying.empty()) return next;
  for (const auto& [oid, id] : context_.copying)
    if (copying(id)->throttled()) return std::min({next, next_tick_, context_.throttle.free_at()});
  return std::min(next, next_tick_);
}

void Replica::tick(Time now, ReplicaEffects& out) {
  enter(now, out);
  if (now >= digests_.next_deadline()) digests_.advance(member_);
  const bool due = now >= next_tick_;
  std::vector<std::uint64_t> active;
  for (const auto& [oid, id] : context_.copying) active.push_back(id);
  if (due || now >= context_.throttle.free_at())  // when due: the rate may be another one by now
    for (const std::uint64_t id : active)
      if (Copying* copy = copying(id); copy && copy->throttled()) act(id, copy->go_on());
  if (due) {
    next_tick_ = now + tick_interval;
    for (const std::uint64_t id : active)
      if (Copying* copy = copying(id)) act(id, copy->tick());
  }
  settle();
}

std::string_view Replica::check_state() const {
  if (parked_.requests.size() > max_parked || parked_.bytes > max_parked_bytes) return "only so much is parked";
  for (const auto& [oid, id] : context_.copying) {
    const Copying* copy = copying(id);
    if (!copy || copy->request().oid != oid) return "a pull or repair is a job of its object";
    if (std::string_view broken = copy->check_state(); !broken.empty()) return broken;
  }
  return server_.check_state();
}

}  // namespace sd
