#include "core/member/pull.hpp"

#include <algorithm>
#include <bit>
#include <ranges>
#include <utility>

#include "core/base/sim_bug.hpp"

namespace sd::member_detail {

using Next = Copying::Next;

Next Pull::start() { return ask_for_allocation() ? Next{} : look(); }

Next Pull::look() {
  step_ = Step::looking;
  context_.store.query(context_.now, id_, key(), context_.out->store);
  return {};
}

Next Pull::on_store(StoreDone&& done) {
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
    case Step::syncing: return {Next::Kind::finished, done.status, result_};
    case Step::asking:
    case Step::staging: break;
  }
  return {};
}

bool Pull::has_taken_writes_since(Version version) const {
  const auto history = context_.placement.of(context_.state, request_.vid).history(context_.state, request_.oid);
  for (const cluster::Placement::Period& period : std::views::reverse(history)) {
    if (!period.took_writes(context_.self)) return false;
    if (period.record.log_index <= version.log_index()) break;
  }
  return true;
}

Next Pull::on_looked(const StoreDone& done) {
  if (done.status != Status::ok) fail(done.status);
  if (failure_ != Status::ok) return failed();
  Request& r = request_;
  ObjectInfo info = done.info;
  if (context_.leftover(done, r.vid)) {
    context_.forget(r.oid);
    info = {};
    allocated_.clear();
  }
  const bool whole = info.exists && !info.incomplete;
  if (whole && !r.damaged && info.version == r.version) return {Next::Kind::finished, Status::ok, done.info};
  if (whole && info.version > r.version && info.version != r.previous) {
    // Sent long ago, and late: the object has moved on, beyond what the owner knew and dropped.
    fail(Status::behind);
    return failed();
  }
  if (r.damaged && whole && info.version == r.version) {
    // Known to be damaged somewhere, but otherwise equal: find out where, and replace just that. The rest may be the
    // only good copy.
    r.length = limits::object_size;
    r.op = Request::Op::repair;
    if (r.source != context_.self) r.helpers.insert(r.helpers.begin(), r.source);
    return {Next::Kind::repair};
  }
  if (whole && has_taken_writes_since(std::max(info.version, r.version)) && !SD_BUG(overwrite_current_copy)) {
    if (context_.staged_pulls >= max_staged_pulls / (r.background ? 2 : 1)) return {Next::Kind::finished, Status::busy};
    ++context_.staged_pulls;
    stages_ = true;
  }
  overwrites_whole_ = whole;
  std::erase(r.helpers, context_.self);
  // Last, and more than once: a disk that could not read a block may read it the next time, and this copy may be all
  // that is left soon.
  if (r.source != context_.self) r.helpers.push_back(r.source);
  r.incomplete = r.damaged || (info.exists && info.incomplete);
  r.previous = info.version;
  step_ = Step::asking;
  ask_differences();
  last_asked_ = context_.now;
  return {};
}

// The store writes a copy once instead of twice if it is known for good that the object is incomplete.
Next Pull::on_marked(Status status) {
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
  for (Chunk& chunk : std::exchange(staged_, {})) put(std::move(chunk));
  return more();
}

Next Pull::on_ended(const StoreDone& done) {
  if (done.status == Status::ok) {
    ++context_.stats.pulled_objects;
  } else {
    context_.store.give_up_sync(key());
  }
  if (done.status != Status::ok || !stages_ || SD_BUG(source_not_durable))
    return {Next::Kind::finished, done.status, done.info};
  step_ = Step::syncing;
  result_ = done.info;
  context_.store.flush(context_.now, id_, context_.out->store);
  return {};
}

Next Pull::on_look(const Look& look, StoreDone&& done) {
  if (look.why == Look::Why::search) return search_->on_look(std::move(done)) ? advance_search() : Next{};
  // A faulty source may have replied before it was asked.
  if (!fetches() || std::ranges::count(asked_, look.chunk + std::uint64_t{1}) == 0) return {};
  held_.add(look.chunk, done);
  last_asked_ = context_.now;
  ask_chunk(look.chunk);
  return {};
}

// --- Answers of other members

Next Pull::on_reply(NodeId from, Reply&& reply) {
  if (search_->asked_for(from, reply)) {
    last_progress_ = context_.now;
    return search_->on_reply(from, reply) ? advance_search() : Next{};
  }
  if (request_.source != from || !fetches()) return {};
  const auto asked = std::ranges::find(asked_, reply.offset / limits::chunk_size + 1);
  if (asked == std::end(asked_)) return {};  // answered before
  const auto chunk = static_cast<std::uint32_t>(*asked - 1);
  *asked = 0;
  last_progress_ = context_.now;
  return on_chunk(chunk, std::move(reply));
}

Next Pull::on_differences(NodeId from, Reply&& reply) {
  if (request_.source != from || step_ != Step::asking) return {};
  last_progress_ = context_.now;
  if (reply.status != Status::ok) fail(reply.status);
  if (context_.state.generation(request_.vid) != request_.generation) fail(Status::busy);
  if (failure_ != Status::ok) return failed();
  base_ = reply.base;
  recent_ = std::move(reply.recent);
  note_ = request_.note.value_or(reply.note);
  chunks_left_ = reply.chunks;
  with_delta_ = request_.previous != Version{};  // whatever became of it: its blocks are compared, not its history
  claim_space(chunks_left_);
  if (failure_ != Status::ok) return failed();
  step_ = stages_ ? Step::staging : Step::marking;
  if (stages_) return more();
  mark();
  return {};
}

Next Pull::on_chunk(std::uint32_t chunk, Reply&& reply) {
  const std::size_t received = total_size(reply.payload);
  if (!held_.fill_in(chunk, reply, context_.pool)) reply.status = Status::io_error;
  if (reply.status == Status::damaged) return on_damaged_chunk(std::move(reply));
  if (reply.status != Status::ok) {
    fail(reply.status);
    return more();
  }
  context_.stats.pulled_bytes += received;
  if (const auto allocated = static_cast<std::uint16_t>(reply.chunks); may_store(chunk, allocated))
    put({chunk, reply.base, allocated, joined(reply.payload, context_.pool), {}});
  return failure_ != Status::ok || stages_ ? more() : Next{};
}

// The source has damaged blocks in this chunk.
Next Pull::on_damaged_chunk(Reply&& reply) {
  const std::span<const Slice> slices{reply.payload.data(), reply.payload.size()};
  std::size_t good = 0;
  const bool sane = reply.chunks <= 0xffff && (reply.damaged & ~reply.chunks) == 0 &&
                    reply.crcs.size() == static_cast<std::size_t>(std::popcount(reply.damaged)) &&
                    each_block(reply.chunks, reply.damaged, slices, [&](std::uint32_t, Slice&&) { ++good; }) &&
                    total_size(reply.payload) == good * limits::block_size;
  if (!sane) {
    fail(Status::io_error);
    return more();
  }
  Damage damage;
  damage.chunk = reply.offset / limits::chunk_size;
  damage.want(reply.damaged, reply.crcs);
  each_block(reply.chunks, reply.damaged, slices,
             [&](std::uint32_t i, Slice&& bytes) { damage.found[i] = std::move(bytes); });
  damage.allocated = reply.chunks;
  damage.version = reply.base;
  const bool first = search_->idle();
  search_->add(std::move(damage));
  return first ? advance_search() : Next{};
}

Next Pull::advance_search() {
  while (auto damage = search_->advance()) put_found(std::move(*damage));
  return step_ == Step::staging ? more() : Next{};
}

// --- Copying

void Pull::put(Chunk&& chunk) {
  if (step_ == Step::staging) return staged_.push_back(std::move(chunk));
  ++storing_;
  context_.store.put_chunk(context_.now, id_, key(), chunk.number, chunk.version, chunk.allocated,
                           std::move(chunk.data), context_.out->store, chunk.lost);
}

void Pull::put_found(Damage&& damage) {
  if (!may_store(damage.chunk, static_cast<std::uint16_t>(damage.allocated))) return;
  note_lost(damage);
  Slice data = join_blocks(damage.found, context_.pool);
  context_.stats.pulled_bytes += data.size();
  put({damage.chunk, damage.version, static_cast<std::uint16_t>(damage.allocated & ~damage.wanted), std::move(data),
       LostBlocks{damage.wanted, damage.crc}});
}

std::uint32_t Pull::fetching() const {
  return static_cast<std::uint32_t>(std::ranges::count_if(asked_, [](std::uint64_t chunk) { return chunk != 0; }));
}

Next Pull::more() {
  throttled_ = false;
  // A newer generation ends this pull: its owner decides anew what this member should hold.
  if (fetches() && context_.state.generation(request_.vid) != request_.generation) fail(Status::busy);
  if (failure_ != Status::ok) return storing_ == 0 ? failed() : Next{};
  for (auto& place : asked_) {
    if (place != 0 || chunks_left_ == 0) continue;
    if (request_.background &&
        !context_.throttle.take(context_.now, limits::chunk_size, context_.state.recovery_rates)) {
      throttled_ = true;
      last_progress_ = context_.now;
      break;
    }
    const auto chunk = static_cast<std::uint32_t>(std::countr_zero(chunks_left_));
    chunks_left_ &= chunks_left_ - 1;
    place = chunk + 1;
    last_asked_ = context_.now;
    if (!with_delta_) {
      ask_chunk(chunk);
      continue;
    }
    // What this member holds of the chunk is read first, then the source is asked.
    context_.look({Look::Why::delta, id_, chunk}, key());
  }
  if (fetching() > 0 || storing_ > 0 || chunks_left_ != 0 || !search_->idle()) return {};
  if (step_ == Step::staging) {
    step_ = Step::marking;
    mark();
    return {};
  }
  step_ = Step::ending;
  context_.store.end_sync(context_.now, id_, key(), request_.version, base_, context_.out->store, std::move(recent_),
                          std::move(note_));
  return {};
}

void Pull::ask_differences() {
  Request request = ask(Request::Op::fetch_info);
  request.fua = overwrites_whole_;
  context_.out->requests.emplace_back(request_.source, std::move(request));
}

void Pull::ask_chunk(std::uint32_t chunk) {
  Request request = ask(Request::Op::fetch);
  request.offset = chunk * limits::chunk_size;
  request.length = limits::chunk_size;
  if (const auto* have = held_.have(chunk)) request.have = *have;
  context_.out->requests.emplace_back(request_.source, std::move(request));
}

void Pull::ask_again() {
  if (step_ == Step::asking) {
    ask_differences();
    return;
  }
  for (const auto place : asked_) {
    const auto chunk = static_cast<std::uint32_t>(place - 1);
    if (place != 0 && (!with_delta_ || held_.have(chunk))) ask_chunk(chunk);
  }
}

std::string_view Pull::check_state() const {
  if (held_.size() > chunks_at_once) return "a pull remembers what it holds of the chunks that it has asked for only";
  if (step_ < Step::copying && storing_ > 0) return "nothing is stored before the object is marked as no copy";
  if (step_ >= Step::ending && (fetching() > 0 || storing_ > 0 || !search_->idle()))
    return "a pull ends when everything is here";
  return Copying::check_state();
}

}  // namespace sd::member_detail
