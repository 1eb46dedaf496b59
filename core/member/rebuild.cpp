#include "core/member/rebuild.hpp"

#include <algorithm>
#include <bit>
#include <utility>

#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/ec/geometry.hpp"
#include "core/member/delta.hpp"

namespace sd::member_detail {

using Next = Copying::Next;
using peer::StripAt;

namespace {
constexpr unsigned max_tries = 4;  // of a chunk with damaged blocks
}  // namespace

Rebuild::Rebuild(Context& context, std::uint64_t id, NodeId from, Request&& request)
    : Copying(context, id, from, std::move(request)), code_(ec::policy_of(request_.redundancy)) {
  for (const StripAt& at : request_.strips) {
    const bool known = std::ranges::find(sources_, at.strip, &StripAt::strip) != sources_.end();
    if (at.strip != request_.strip && at.strip <= request_.redundancy.size() && !known) sources_.push_back(at);
  }
  // A strip that moves is still where it was. Its old holder may have the only good copy of a block.
  if (const auto same = std::ranges::find(request_.strips, request_.strip, &StripAt::strip);
      same != request_.strips.end())
    sources_.push_back(*same);
}

Next Rebuild::start() { return ask_for_allocation() ? Next{} : look(); }

Next Rebuild::look() {
  step_ = Step::looking;
  context_.store.query(context_.now, id_, key(), context_.out->store);
  return {};
}

Next Rebuild::on_store(StoreDone&& done) {
  switch (step_) {
    case Step::mapping: allocated_ = std::move(done.bitmap); return look();
    case Step::looking: return on_looked(done);
    case Step::marking:
      if (done.status != Status::ok || has_same_base(request_, done)) return on_marked(done.status);
      step_ = Step::announcing;
      return on_marked(Status::busy);
    case Step::announcing: return on_marked(done.status);
    case Step::copying:
      --storing_;
      last_progress_ = context_.now;
      if (done.status != Status::ok) fail(done.status);
      return more();
    case Step::ending: return on_ended(done);
    case Step::removing: return --storing_ == 0 ? Next{Next::Kind::finished, Status::ok, ended_as_} : Next{};
    case Step::asking: break;
  }
  return {};
}

Next Rebuild::on_looked(const StoreDone& done) {
  if (done.status != Status::ok) fail(done.status);
  if (SD_BUG(repair_needs_spare_strip) && sources_.size() < request_.redundancy.data) fail(Status::invalid);
  if (failure_ != Status::ok) return failed();
  Request& r = request_;
  ObjectInfo info = done.info;
  if (context_.leftover(done, r.vid)) {
    context_.store.remove(context_.now, context_.jobs.insert(Ignored{}), key(), context_.out->store);
    info = {};
    allocated_.clear();
  }
  const bool whole = info.exists && !info.incomplete;
  if (whole && info.version == r.version) {
    if (!r.damaged) return finish(info);
    remove_other_strips(false);
    r.length = ec::Geometry(r.redundancy).strip_size();
    r.op = Request::Op::repair;
    for (const StripAt& at : sources_) r.helpers.push_back(at.member);
    return {Next::Kind::repair};
  }
  // A repair needs no such check: without enough strips its blocks stay damaged, and peering continues.
  if (sources_.size() < r.redundancy.data) fail(Status::invalid);
  if (whole && info.version > r.version && info.version != r.previous) fail(Status::behind);
  if (failure_ != Status::ok) return failed();
  has_only_pending_ = !info.exists && !done.pending.empty() && !context_.leftover(done, r.vid);
  r.incomplete = r.damaged || (info.exists && info.incomplete) || has_only_pending_;
  r.previous = info.version;
  step_ = Step::asking;
  waiting_for_.assign(sources_.begin(), sources_.begin() + r.redundancy.data);
  last_asked_ = context_.now;
  ask_again();
  return {};
}

std::uint64_t Rebuild::all_chunks() const {
  const std::uint32_t chunks =
      (ec::Geometry(request_.redundancy).strip_size() + limits::chunk_size - 1) / limits::chunk_size;
  return chunks >= 64 ? ~0ull : (1ull << chunks) - 1;
}

Next Rebuild::on_marked(Status status) {
  if (status != Status::ok) {
    fail(status);
    return failed();
  }
  if (request_.previous == Version{} && step_ == Step::marking) {
    step_ = Step::announcing;
    context_.store.flush(context_.now, id_, context_.out->store);
    return {};
  }
  step_ = Step::copying;
  return more();
}

// What this member held before of the object is of no use any more.
void Rebuild::remove_other_strips(bool waits) {
  for (const std::uint8_t strip : context_.store.strips(request_.oid)) {
    if (strip == request_.strip) continue;
    storing_ += waits ? 1 : 0;
    const std::uint64_t ticket = waits ? id_ : context_.jobs.insert(Ignored{});
    context_.store.remove(context_.now, ticket, {request_.oid, strip}, context_.out->store);
  }
}

// The reply waits for the removals: after a crash, the marker of an exclusion could outrank the new strip.
Next Rebuild::finish(const ObjectInfo& info) {
  step_ = Step::removing;
  ended_as_ = info;
  remove_other_strips(true);
  return storing_ == 0 ? Next{Next::Kind::finished, Status::ok, info} : Next{};
}

Next Rebuild::on_ended(const StoreDone& done) {
  if (done.status != Status::ok) {
    context_.store.give_up_sync(key());
    return {Next::Kind::finished, done.status, done.info};
  }
  ++context_.stats.pulled_objects;
  return finish(done.info);
}

// --- Answers of other members

Next Rebuild::on_reply(NodeId from, Reply&& reply) {
  const StripAt source{from, reply.strip};
  if (step_ != Step::copying) return {};
  const auto chunk = std::ranges::find(chunks_, reply.offset / limits::chunk_size, &Chunk::number);
  if (chunk == chunks_.end() || std::erase(chunk->waiting_for, source) == 0) return {};
  last_progress_ = context_.now;
  return on_chunk(*chunk, source, reply);
}

Next Rebuild::on_differences(NodeId from, Reply&& reply) {
  if (SD_BUG(differences_as_chunk) && step_ == Step::copying) return on_reply(from, std::move(reply));
  const StripAt source{from, reply.strip};
  if (std::erase(waiting_for_, source) == 0) return {};
  last_progress_ = context_.now;
  if (context_.state.generation(request_.vid) != request_.generation) fail(Status::busy);
  if (reply.status != Status::ok && failure_ == Status::ok) {
    // Another may know as well.
    set_aside(source);
    if (sources_.size() < request_.redundancy.data) {
      fail(reply.status);
    } else {
      waiting_for_.push_back(sources_[request_.redundancy.data - 1u]);
      ask_again();
      return {};
    }
  }
  if (failure_ != Status::ok) return failed();
  base_ = reply.base;
  recent_ = std::move(reply.recent);
  note_ = request_.note.value_or(reply.note);
  chunks_left_ |= reply.chunks & all_chunks();
  if (!waiting_for_.empty()) return {};
  claim_space(chunks_left_);
  if (failure_ != Status::ok) return failed();
  step_ = Step::marking;
  const cluster::Vdi* vdi = context_.state.find(request_.vid);
  if (has_only_pending_ && vdi && context_.state.level >= reserve_level) {
    // Its writes may have been flushed. Without a version it would pass for a leftover, and then deny them.
    const Version marker{Version::generation_of(vdi->created_index, 0), 0};
    context_.store.begin_sync(context_.now, id_, key(), context_.out->store, marker);
  } else {
    mark();
  }
  return {};
}

Next Rebuild::on_chunk(Chunk& chunk, const StripAt& source, const Reply& reply) {
  const bool has_chunk = reply.status == Status::ok || reply.status == Status::damaged;
  if (!has_chunk || !chunk.gather.add(reply)) {
    if (sources_.size() <= request_.redundancy.data) {
      fail(has_chunk ? Status::io_error : reply.status);
      return more();
    }
    set_aside(source);
    for (Chunk& other : chunks_)
      if (std::erase(other.waiting_for, source) > 0 || &other == &chunk) ask_another(other);
  } else {
    context_.stats.pulled_bytes += total_size(reply.payload);
  }
  put_complete();
  return failure_ != Status::ok ? more() : Next{};
}

Next Rebuild::on_look(const Look& look, StoreDone&& done) {
  const auto chunk = std::ranges::find(chunks_, look.chunk, &Chunk::number);
  if (chunk == chunks_.end()) return {};
  chunk->gather.add_older(done, context_.pool);
  chunk->own = Chunk::Own::read;
  put_complete();
  return {};
}

// Stores the chunks that have all their blocks, or all that can be had. For the others it goes on looking.
void Rebuild::put_complete() {
  const auto complete = [&](Chunk& each) {
    return each.waiting_for.empty() &&
           (each.gather.missing() == 0 || (!ask_another(each) && !read_own(each) && !try_again(each)));
  };
  for (auto at = chunks_.begin(); (at = std::ranges::find_if(at, chunks_.end(), complete)) != chunks_.end();) {
    put(*at);
    at = chunks_.erase(at);
  }
}

// False if that was done.
bool Rebuild::read_own(Chunk& chunk) {
  if (chunk.own == Chunk::Own::read) return false;
  if (std::exchange(chunk.own, Chunk::Own::reading) == Chunk::Own::unread)
    context_.look({Look::Why::search, id_, chunk.number}, key());
  return true;
}

// A member that was not asked for this chunk yet. False if there is none.
bool Rebuild::ask_another(Chunk& chunk) {
  for (const StripAt& source : sources_) {
    if (chunk.gather.has(source.strip) || std::ranges::find(chunk.waiting_for, source) != chunk.waiting_for.end())
      continue;
    ask_for(chunk, source);
    return true;
  }
  return false;
}

// It is not asked any more, for any chunk, unless blocks cannot be made without it.
void Rebuild::set_aside(StripAt source) {
  if (std::erase(sources_, source) > 0) set_aside_.push_back(source);
}

// Blocks are missing: all that were asked are asked once more, a little later (ask_again).
bool Rebuild::try_again(Chunk& chunk) {
  if ((chunk.gather.missing() & chunk.gather.allocated()) == 0 || ++chunk.tries >= max_tries) return false;
  if (set_aside_.empty() && !chunk.gather.may_be_read_later()) return false;
  chunk.gather = StripGather(code_, request_.redundancy, request_.strip);
  chunk.own = Chunk::Own::unread;
  if (!SD_BUG(source_gone_for_good))
    for (const StripAt& source : std::exchange(set_aside_, {})) sources_.push_back(source);
  for (std::size_t i = 0; i < request_.redundancy.data; ++i) chunk.waiting_for.push_back(sources_[i]);
  last_asked_ = context_.now;
  return true;
}

// --- Copying

void Rebuild::put(Chunk& chunk) {
  const std::uint16_t lost = static_cast<std::uint16_t>(chunk.gather.missing() & chunk.gather.allocated());
  auto present = static_cast<std::uint16_t>(chunk.gather.allocated() & ~lost);
  if (!may_store(chunk.number, present)) return;
  LostBlocks gone;
  gone.mask = lost;
  gone.crc.fill(LostBlocks::unknown_crc);
  if (lost != 0) {
    Damage damage;
    damage.chunk = chunk.number;
    damage.wanted = lost;
    note_lost(damage);
  }
  ++storing_;
  Slice data = chunk.gather.make_all(context_.pool);
  chunk.gather.restore_holes(present, data, context_.pool);
  context_.store.put_chunk(context_.now, id_, key(), chunk.number, chunk.gather.version(), present, std::move(data),
                           context_.out->store, gone);
}

Next Rebuild::more() {
  throttled_ = false;
  // A newer generation ends this: its owner decides anew what this member should hold.
  if (context_.state.generation(request_.vid) != request_.generation) fail(Status::busy);
  if (failure_ != Status::ok) return storing_ == 0 ? failed() : Next{};
  while (chunks_.size() < chunks_at_once && chunks_left_ != 0) {
    if (request_.background &&
        !context_.throttle.take(context_.now, limits::chunk_size, context_.state.recovery_rates)) {
      throttled_ = true;
      last_progress_ = context_.now;
      break;
    }
    const auto number = static_cast<std::uint32_t>(std::countr_zero(chunks_left_));
    chunks_left_ &= chunks_left_ - 1;
    last_asked_ = context_.now;
    Chunk& chunk = chunks_.emplace_back(Chunk{number, {code_, request_.redundancy, request_.strip}, {}, 0});
    for (std::size_t i = 0; i < request_.redundancy.data; ++i) ask_for(chunk, sources_[i]);
  }
  if (!chunks_.empty() || storing_ > 0 || chunks_left_ != 0) return {};
  step_ = Step::ending;
  context_.store.end_sync(context_.now, id_, key(), request_.version, base_, context_.out->store, std::move(recent_),
                          std::move(note_));
  return {};
}

void Rebuild::ask_for(Chunk& chunk, const StripAt& source) {
  if (std::ranges::find(chunk.waiting_for, source) == chunk.waiting_for.end()) chunk.waiting_for.push_back(source);
  Request request = ask(Request::Op::fetch);
  if (SD_BUG(decode_mixed)) request.version = {};
  request.strip = source.strip;
  request.offset = chunk.number * limits::chunk_size;
  request.length = limits::chunk_size;
  context_.out->requests.emplace_back(source.member, std::move(request));
}

void Rebuild::ask_again() {
  for (const StripAt& source : waiting_for_) {
    Request request = ask(Request::Op::fetch_info);
    request.strip = source.strip;
    context_.out->requests.emplace_back(source.member, std::move(request));
  }
  for (Chunk& chunk : chunks_)
    for (const StripAt& source : std::vector(chunk.waiting_for)) ask_for(chunk, source);
}

std::string_view Rebuild::check_state() const {
  if (chunks_.size() > chunks_at_once) return "only so many chunks are asked for at a time";
  if (step_ < Step::copying && storing_ > 0) return "nothing is stored before the strip is marked as no good";
  if (step_ == Step::ending && (!chunks_.empty() || storing_ > 0)) return "a rebuild ends when everything is here";
  return Copying::check_state();
}

}  // namespace sd::member_detail
