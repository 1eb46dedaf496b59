#include "core/member/server.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/codec.hpp"
#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/drives/current_strip.hpp"
#include "core/ec/geometry.hpp"
#include "core/member/copying.hpp"
#include "core/member/delta.hpp"
#include "core/member/lister.hpp"
#include "core/peer/inventory.hpp"
#include "core/peer/retired.hpp"

namespace sd::member_detail {

using Step = Served::Step;

namespace {

void remember(std::deque<Fences::Fence>& recent, Oid oid, std::uint64_t generation) {
  constexpr std::size_t most = 1024;
  if (recent.size() == most) recent.pop_front();
  recent.emplace_back(oid, generation);
}

// Of a copy or strip, without padding. A parity has as many as the first strip.
std::uint32_t blocks_of(const cluster::State& state, ObjectKey key) {
  const cluster::Vdi* vdi = state.find(key.oid.vid());
  const std::uint64_t start = std::uint64_t{key.oid.index()} * limits::object_size;
  if (!vdi || !key.oid.is_data() || vdi->size <= start) return limits::blocks_per_object;
  // Nobody could write what lies behind the disk's end again.
  auto bytes = static_cast<std::uint32_t>(std::min<std::uint64_t>(vdi->size - start, limits::object_size));
  if (const Redundancy redundancy = vdi->redundancy(key.oid); key.strip != 0 && redundancy.coded()) {
    const auto ranges = ec::Geometry(redundancy).ranges(0, bytes);
    const std::size_t at = key.strip > redundancy.data ? 0 : key.strip - 1u;
    bytes = at < ranges.size() ? ranges[at].length : 0;
  }
  return (bytes + limits::block_size - 1) / limits::block_size;
}

bool is_whole_at(const ObjectInfo& info, Version version) {
  return info.exists && !info.incomplete && info.version == version;
}

void explain_incomplete(const Context& context, const ObjectInfo& info, Reply& reply) {
  if (info.interrupted) reply.cause = Reply::Cause::interrupted;
  if (!info.lost_metadata && reply.blind_through == 0) return;
  reply.cause = Reply::Cause::damage;
  if (info.lost_metadata) reply.blind_through = info.never_loaded ? context.before_start() : Reply::blind_always;
  if (context.state.level < causes_level)
    reply.blind_through |= SD_BUG(damage_blinds_always) ? Reply::blind_always : Reply::blind_by_damage;
}

// The declaration does not cover the writes that a damaged journal has lost since.
Reply::Cause cause_after_declaration(const Context& context, Oid oid) {
  const std::uint64_t journal_lost_through = context.blind_through(ObjectRange::of(oid), true);
  const bool is_covered = journal_lost_through == 0 || journal_lost_through < context.state.declared_at;
  return is_covered ? Reply::Cause::drives_declared_lost : Reply::Cause::damage;
}

// Below lost_disk_level a reply has no blind_through, so a query's reply carries it in `chunks`. Older releases ignore
// that. To them the copy poses as incomplete, which covers no epoch that had another replica.
bool must_pose_as_incomplete(const Context& context, Oid oid, const Reply& reply) {
  if (context.state.level >= lost_disk_level || SD_BUG(blind_copy_looks_whole)) return false;
  const std::uint64_t through = context.blind_through(ObjectRange::of(oid), true);
  const auto later = std::ranges::upper_bound(context.state.epochs, through, {}, &cluster::EpochRecord::log_index);
  const bool rewritten = later != context.state.epochs.end() && reply.version.log_index() >= later->log_index;
  return through != 0 && through >= context.state.forced_at && !rewritten;
}

// The query is of a peering, and the collector may have removed this node's copy.
bool is_retired(const Context& context, const Request& query) {
  if (query.version == Version{} || !context.state.find(query.vid)) return false;
  const auto history = context.placement.of(context.state, query.vid).history(context.state, query.oid);
  if (history.size() != 1) return false;
  const ActingSet acting = history.front().acting(query.oid, context.redundancy(query.oid).size());
  return std::ranges::find(acting, context.self) == acting.end();
}

// After the loss of a disk, what is here may be what a move left behind.
Reply inventory(const Context& context, const Request& request) {
  Reply reply = context.reply_to(request, Status::ok, std::nullopt);
  if (context.blind_through(ObjectRange::of(request.vid), false) != 0) return reply;
  Slice bits = context.pool.zeros(peer::inventory_objects / 8);
  for (std::uint32_t i = 0; i < peer::inventory_objects; ++i)
    if (context.store.holds(Oid{request.oid.value + i})) bits.mutable_data()[i / 8] |= std::byte{1} << i % 8;
  reply.payload.push_back(std::move(bits));
  return reply;
}

}  // namespace

std::vector<Oid> Server::first_writes() const {
  std::vector<Oid> objects;
  for (const auto& [oid, queued] : looking_) objects.push_back(oid);
  return objects;
}

void Server::start(NodeId from, Request&& request, bool copying) {
  using Op = Request::Op;
  const Op op = request.op;
  if (op == Op::list) return start_list(context_, from, std::move(request), first_writes());
  if (op == Op::query && request.blocks) return context_.answer(from, inventory(context_, request));
  if (op == Op::query && !SD_BUG(query_passes_first) && waits_for_first(from, request)) return;
  if (op == Op::query && request.version.round() > 0 &&
      (request.version.log_index() <= request.generation || SD_BUG(fence_future_generation)))
    fences_.add(context_.state, context_.out->fences.emplace_back(request.oid, request.version.generation));
  if (changes(request) && !is_numbered_by_owner(request)) {
    context_.answer(from, context_.reply_to(request, Status::invalid));
    return;
  }
  if (changes(request) && (refused(request) || waits_for_first(from, request))) return;
  if (changes(request) || op == Op::read) context_.throttle.on_foreground(context_.now);
  // A rebuild may have replaced the strip that is to stay.
  if (op == Op::collect &&
      (copying || (request.strip != 0 && std::ranges::count(context_.store.strips(request.oid), request.strip) == 0))) {
    context_.answer(from, context_.reply_to(request, Status::busy, std::nullopt));
    return;
  }
  // The object has begun again since. If its copy is incomplete, the store would remove it at any version.
  if (op == Op::collect && request.previous != Version{} && fences_.refuses(request.oid, request.previous.generation) &&
      !SD_BUG(late_removal_takes_marker))
    return context_.answer(from, context_.reply_to(request, Status::behind, std::nullopt));
  if (op == Op::collect && request.previous.round() > 0 && request.previous.log_index() == request.generation)
    remember(removed_, request.oid, request.previous.generation);
  // A missing object is removed or begins again. A request that was refused above must leave its exclusion in force.
  if (op == Op::collect || op == Op::remove || (changes(request) && request.previous == Version{}))
    context_.reserve.forget(request.oid);
  const std::uint64_t id = context_.jobs.insert(Served{from, std::move(request), Step::done});
  begin(id, std::get<Served>(*context_.jobs.find(id)));
}

// Sent before the owner asked anew: it would change what this member has answered.
bool Server::refused(const Request& request) {
  const auto removed_since = [&](const auto& removal) {
    return removal.first == request.oid && request.version.generation < removal.second &&
           !SD_BUG(first_write_after_removal);
  };
  const bool late =
      fences_.refuses(request) || (request.previous == Version{} && std::ranges::any_of(removed_, removed_since));
  SD_SOMETIMES(late, request_fenced);
  return late && !SD_BUG(ignore_generation);
}

// The write before it is still being looked into. A query that passed it would deny a write that nothing fences.
bool Server::waits_for_first(NodeId from, Request& request) {
  const auto looking = looking_.find(request.oid);
  if (looking == looking_.end()) return false;
  SD_SOMETIMES(true, request_waits_for_first);
  looking->second.emplace_back(from, std::move(request));
  return true;
}

void Server::begin(std::uint64_t id, Served& served) {
  using Op = Request::Op;
  const Request& r = served.request;
  Disks& store = context_.store;
  const Time now = context_.now;
  StoreEffects& out = context_.out->store;
  const ObjectKey key = context_.key_of(r.oid, r.strip);
  const std::uint8_t spared = std::exchange(served.request.strip, key.strip);
  served.began = now;
  switch (r.op) {
    case Op::write:
    case Op::zero:
      if (r.previous != Version{}) return write(id, served);
      served.step = Step::look_before_write;
      looking_[r.oid];
      served.strips = store.strips(r.oid);
      if (served.strips.empty()) served.strips.push_back(key.strip);
      store.query(now, id, {r.oid, served.strips.back()}, out);
      return;
    case Op::read:
      if (r.blocks)
        store.map(now, id, key, out);
      else
        store.read(now, id, key, r.offset, r.length, out);
      return;
    case Op::query:
      served.step = Step::look;
      served.strips = store.strips(r.oid);
      if (r.oid.is_remains()) {  // a node may have several: the first one from `strip` on is wanted
        std::erase_if(served.strips, [&](std::uint8_t strip) { return strip < r.strip; });
        served.strips.resize(std::min<std::size_t>(served.strips.size(), 1));
        served.request.strip = served.strips.empty() ? r.strip : served.strips.front();
        return store.query(now, id, {r.oid, served.request.strip}, out);
      }
      if (served.strips.size() > 1) served.step = Step::look_at_strips;
      store.query(now, id, served.strips.empty() ? key : ObjectKey{r.oid, served.strips.back()}, out);
      return;
    case Op::flush: store.flush(now, id, out); return;
    case Op::fetch_info: {
      // The puller overwrites its copy, so a power loss must not make this one incomplete again.
      // If a first write has replaced an incomplete copy here, even a puller that has nothing could leave no whole one.
      const bool may_be_undone = std::max(r.previous != Version{} ? context_.copy_ended_at : 0,
                                          incomplete_replaced_at_) >= context_.copies_flushed_before;
      const bool flushes = (r.fua || may_be_undone) && !SD_BUG(source_not_durable);
      served.step = flushes ? Step::flush_for_puller : Step::look_for_puller;
      flushes ? store.flush(now, id, out) : store.query(now, id, key, out);
      return;
    }
    case Op::fetch: store.read_chunk(now, id, key, r.offset / limits::chunk_size, out); return;
    case Op::collect:
    case Op::remove:
      served.step = Step::each_strip;
      served.strips = store.strips(r.oid);
      if (r.op == Op::collect && spared != 0)
        std::erase(served.strips, spared);
      else
        context_.unreadable.erase(r.oid);
      if (served.strips.empty()) served.strips.push_back(0);
      remove_strip(id, served);
      return;
    case Op::settle:
      if (r.drop) {
        served.step = Step::then_flush;
        store.drop_pending(now, id, key, r.version, r.previous.generation, out);
      } else {
        store.settle(now, id, key, r.version, false, out);
      }
      return;
    case Op::pull:
    case Op::repair:
    case Op::list:
    case Op::exclude:
    case Op::set_aside:
    case Op::space:
    case Op::lost:
    case Op::show_receipts:
    case Op::keep_receipts:
    case Op::unnamed:
    case Op::in_flight: break;
  }
  SD_ASSERT(false, "pulls, repairs and lists are jobs of their own, and `lost` is for an owner");
}

void Server::write(std::uint64_t id, Served& served) {
  Request& r = served.request;
  StoreEffects& out = context_.out->store;
  served.step = r.fua && !SD_BUG(fua_unsynced) ? Step::then_flush : Step::done;
  const bool all_lost = r.op == Request::Op::write && r.damaged && r.previous == Version{};
  if (const std::uint32_t blocks = all_lost ? blocks_of(context_.state, {r.oid, r.strip}) : 0; blocks > 0) {
    if (context_.note_unreadable(r.oid)) context_.stats.lost_blocks += blocks;  // it may be repeated
    context_.store.lose(context_.now, id, {r.oid, r.strip}, r.version, blocks, out);
    return;
  }
  // What is settled already is mentioned once more with each write: the word that it is may have been lost.
  if (r.strip != 0 && r.settled != Version{})
    context_.store.settle(context_.now, context_.jobs.insert(Ignored{}), {r.oid, r.strip}, r.settled, false, out);
  StoreCall call = store_call_for(id, r);
  call.uncached = is_written_uncached(call, context_.self, served.from, context_.state, context_.placement);
  context_.store.call(context_.now, std::move(call), out);
}

void Server::remove_strip(std::uint64_t id, Served& served) {
  const Request& r = served.request;
  const auto up_to = r.op == Request::Op::collect ? std::optional(r.version) : std::nullopt;
  context_.store.remove(context_.now, id, {r.oid, served.strips.back()}, context_.out->store, up_to);
}

// As a read would answer.
void Server::take_block_map(const Request& request, StoreDone& done) const {
  const bool of_contents = request.strip != 0 && request.length == peer::content_map_bytes;
  if (of_contents) {
    done.info.version = Context::newest(done);
    done.info.exists = Context::is_here(done);
  }
  if (!done.info.exists || done.info.incomplete) {
    done.status = done.info.exists ? Status::behind : Status::not_found;
    return;
  }
  std::string bits;
  Writer writer(bits);
  for (const std::uint64_t word : of_contents ? done.contents : done.bitmap) writer.u64(word);
  done.data.push_back(context_.pool.copy_of(bits));
}

bool Server::on_store(std::uint64_t id, Served& served, StoreDone&& done) {
  const Request& r = served.request;
  switch (served.step) {
    case Step::done:
      // The copy may have gone since it was looked at. To the puller that would mean that no chunk has changed.
      if (r.op == Request::Op::fetch_info && done.status == Status::ok && !is_whole_at(done.info, r.version) &&
          !SD_BUG(gone_source_is_unchanged))
        done.status = Status::behind;
      if (r.blocks && done.status == Status::ok) take_block_map(r, done);
      if (r.op == Request::Op::read && done.info.incomplete) context_.tell_owner(id, r);
      answer(served, done.status, done);
      return true;
    case Step::then_flush:
      if (done.status != Status::ok) {
        answer(served, done.status, done);
        return true;
      }
      served.step = Step::done;
      context_.store.flush(context_.now, id, context_.out->store);
      return false;
    case Step::look_before_write: return on_looked_before_write(id, served, done);
    case Step::look_at_strips: return next_strip(id, served, std::move(done));
    case Step::each_strip:
      served.strips.pop_back();
      if (done.status == Status::behind) served.best = done;  // too new, but the others may not be
      if ((done.status != Status::ok && done.status != Status::behind) || served.strips.empty()) {
        const StoreDone& result = done.status == Status::ok && served.best ? *served.best : done;
        answer(served, result.status, result);
        return true;
      }
      remove_strip(id, served);
      return false;
    case Step::look:
      // Another node's collector would not replace an incomplete copy, and the scrub cannot find a removed one.
      if (done.status == Status::ok && done.info.incomplete && Context::newest(done) == Version{} &&
          r.asker == peer::Asker::collector && served.from != context_.self) {
        context_.tell_owner(id, r);
      } else if (done.status == Status::ok && context_.leftover(done, r.vid)) {
        // A first copy that is in flight looks the same, and an exclusion may have replaced the leftover meanwhile.
        const bool is_in_use = context_.copying.contains(r.oid) || context_.reserve.is_excluded(r.oid);
        if (!is_in_use || SD_BUG(query_removes_new_copy)) context_.forget(r.oid);
        if (is_in_use && r.asker == peer::Asker::collector && served.from == context_.self)
          done.status = Status::busy;  // it must come back
        done.info = {};
        done.note.clear();
        done.pending.clear();
      }
      if (SD_BUG(declaration_takes_node) && context_.store.are_declared_lost() && r.asker == peer::Asker::owner)
        done = {};
      if (done.status == Status::ok && !Context::is_here(done) && !r.oid.is_remains() &&
          context_.may_have_lost(r.oid) && !SD_BUG(deny_lost_disk))
        served.perhaps_lost = done.info.exists = done.info.incomplete = true;
      answer(served, done.status, done);
      return true;
    case Step::flush_for_puller:
      if (done.status != Status::ok) {
        answer(served, done.status, done);
        return true;
      }
      context_.copies_flushed_before = std::max(context_.copies_flushed_before, served.began);
      served.step = Step::look_for_puller;
      context_.store.query(context_.now, id, {r.oid, r.strip}, context_.out->store);
      return false;
    case Step::look_for_puller: return on_looked_for_puller(id, served, done);
  }
  return true;
}

bool Server::next_strip(std::uint64_t id, Served& served, StoreDone&& done) {
  const Request& r = served.request;
  if (done.status != Status::ok) {
    answer(served, done.status, done);
    return true;
  }
  if (!served.best || disks::is_more_current(done, *served.best)) {
    served.best = std::move(done);
    served.best_strip = served.strips.back();
  }
  served.strips.pop_back();
  if (!served.strips.empty()) {
    context_.store.query(context_.now, id, {r.oid, served.strips.back()}, context_.out->store);
    return false;
  }
  served.request.strip = served.best_strip;
  served.step = Step::look;
  return on_store(id, served, std::move(*served.best));
}

bool Server::on_looked_before_write(std::uint64_t id, Served& served, const StoreDone& done) {
  const Request& r = served.request;
  const Oid oid = r.oid;
  if (done.status == Status::ok && (!Context::is_here(done) || done.info.incomplete) &&
      served.strips.back() == r.strip && std::ranges::count(begun_, Fences::Fence{oid, r.version.generation}) > 0) {
    answer(served, Status::behind, done);
    end_looking(oid);
    return true;
  }
  if (done.status == Status::ok && Context::is_here(done) &&
      (Context::newest(done).generation < r.version.generation || done.info.incomplete ||
       served.strips.back() != r.strip)) {
    SD_SOMETIMES(true, first_write_voids);
    if (done.info.incomplete) incomplete_replaced_at_ = context_.now;
    context_.store.remove(context_.now, context_.jobs.insert(member_detail::Ignored{}), {r.oid, served.strips.back()},
                          context_.out->store);
  }
  served.strips.pop_back();
  if (!served.strips.empty()) {
    context_.store.query(context_.now, id, {r.oid, served.strips.back()}, context_.out->store);
    return false;
  }
  write(id, served);
  end_looking(oid);
  return false;
}

void Server::end_looking(Oid oid) {
  auto queued = looking_.extract(oid);
  for (auto& [from, request] : queued.mapped()) start(from, std::move(request), false);
}

bool Server::on_looked_for_puller(std::uint64_t id, Served& served, StoreDone& done) {
  const Request& r = served.request;
  if (done.status != Status::ok || !is_whole_at(done.info, r.version)) {
    answer(served, done.status == Status::ok ? Status::behind : done.status, done);
    return true;
  }
  // What the puller holds is part of this object's history if it ends in this generation, or where the one before
  // ended. Else the two have parted, and only a whole copy will do; likewise if an earlier pull was cut off.
  const Version theirs = r.previous;
  const auto within = [&](Version end) { return theirs.generation == end.generation && theirs <= end; };
  if ((theirs != Version{} && !within(done.info.version) && !within(done.info.base)) || r.incomplete) {
    done.chunks = ~0ull;
    answer(served, Status::ok, done);
    return true;
  }
  served.step = Step::done;
  context_.store.chunks_since(context_.now, id, {r.oid, r.strip}, theirs, context_.out->store);
  return false;
}

void Server::answer(Served& served, Status status, const StoreDone& done) {
  using Op = Request::Op;
  const Request& r = served.request;
  Reply reply = context_.reply_to(r, status, done.info);
  reply.chunks = done.chunks;
  reply.journal_full = done.journal_full;
  reply.note = done.note;
  if (status == Status::ok && changes(r) && r.previous == Version{}) remember(begun_, r.oid, r.version.generation);
  if (status == Status::ok && (r.op == Op::collect || r.op == Op::remove))
    std::erase_if(begun_, [&](const Fences::Fence& each) { return each.first == r.oid; });
  if (status == Status::ok && r.op == Op::query) {
    reply.exists = Context::is_here(done);
    reply.only_remains = (!reply.exists || served.perhaps_lost) && context_.store.holds(r.oid.remains());
    reply.blind_through = context_.blind_through(ObjectRange::of(r.oid), !served.perhaps_lost);
    if (reply.incomplete && !served.perhaps_lost) explain_incomplete(context_, done.info, reply);
    if (served.perhaps_lost && context_.store.are_declared_lost())
      reply.cause = cause_after_declaration(context_, r.oid);
    if (served.from != context_.self && must_pose_as_incomplete(context_, r.oid, reply)) reply.incomplete = true;
    if (!reply.exists && is_retired(context_, r)) peer::mark_retired(reply);
    if (done.info.exists && done.info.allocated_blocks == 0) reply.digest = Reply::digest_of_zeros;
    for (const PendingVersion& pending : done.pending) reply.pending.push_back(pending.version);
  }
  if (r.op == Op::flush) reply.blind_through = context_.blind_through(ObjectRange::of(r.vid), false);
  if ((changes(r) && !r.fua) || r.op == Op::read) context_.throttle.on_served(context_.now - served.began);
  if (reply.blind_through != 0 && context_.state.level < lost_disk_level && !SD_BUG(old_level_hides_loss))
    reply.chunks = reply.blind_through;
  if (status == Status::ok && (r.op == Op::query || r.op == Op::fetch_info)) reply.recent = done.recent;
  if (status == Status::ok && r.op == Op::query)
    for (const PendingVersion& pending : done.pending) reply.recent.remember(pending.origin, max_recent);
  if (status == Status::ok || (r.op == Op::fetch && status == Status::damaged)) {
    reply.payload.assign(done.data.begin(), done.data.end());
    if (r.op == Op::fetch) answer_fetch(r, done, reply);
  }
  context_.answer(served.from, std::move(reply));
  for (const auto& [oid, version] : done.in_the_way) context_.tell_left_pending(oid, version);
}

void Server::answer_fetch(const Request& request, const StoreDone& done, Reply& reply) const {
  reply.base = done.chunk_version;
  reply.damaged = done.damaged_blocks;
  reply.crcs = done.damaged_crcs;
  if (request.version != Version{} && (done.info.incomplete || done.info.version != request.version))
    reply.status = Status::behind;
  leave_out(request, done, reply);
}

std::string_view Server::check_state() const {
  if (fences_.size() > Fences::max_fences + 1) return "only so many fences are remembered";
  for (const auto& [oid, queued] : looking_)
    for (const auto& [from, request] : queued)
      if (request.oid != oid || !(changes(request) || request.op == Request::Op::query))
        return "only writes and queries of the object wait behind its first write";
  return {};
}

}  // namespace sd::member_detail
