#include "core/member/copying.hpp"

#include <algorithm>
#include <bit>

#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"

namespace sd::member_detail {

namespace {
constexpr Time repeat_after = milliseconds(500);
constexpr Time patience = seconds(5);  // with members that do not answer
}  // namespace

void Copying::mark() {
  if (context_.state.level < causes_level)
    return context_.store.begin_sync(context_.now, id_, key(), context_.out->store);
  context_.store.begin_copy(context_.now, id_, key(), context_.out->store);
}

Copying::Next Copying::failed() {
  throttled_ = false;
  if (!marked()) return {Next::Kind::finished, failure_};
  context_.store.give_up_sync(key());
  ObjectInfo info;
  info.exists = info.incomplete = true;
  return {Next::Kind::finished, failure_, info};
}

Copying::Next Copying::take_over(NodeId from, const Request& repeated) {
  from_ = from;
  request_.id = repeated.id;
  request_.asker = repeated.asker;
  // The owner allows the reserve after a first attempt has failed. This job may stem from a duplicate of that attempt.
  if (!repeated.keep_reserve) request_.keep_reserve = claims_by_chunk_ = false;
  // A client waits for it now.
  if (repeated.background || !std::exchange(request_.background, false) || !throttled_) return {};
  return go_on();
}

Request Copying::ask(Request::Op op) {
  Request ask;
  ask.id = id_;
  ask.asker = peer::Asker::member;
  ask.op = op;
  ask.vid = request_.vid;
  ask.generation = request_.generation;
  ask.oid = request_.oid;
  ask.version = request_.version;
  if (op != Request::Op::fetch_info) return ask;
  if (differences_ == 0) differences_ = context_.jobs.insert(Differences{id_});
  ask.id = differences_;
  ask.previous = request_.previous;
  ask.incomplete = request_.incomplete;
  return ask;
}

void Copying::note_lost(const Damage& damage) {
  const int lost = std::popcount(damage.wanted);
  if (lost == 0) return;
  if (damage.can_be_found() || read_.lost == 0)
    context_.out->store.notices.push_back("object " + to_string(request_.oid) + ", chunk " +
                                          std::to_string(damage.chunk) + ": " + std::to_string(lost) +
                                          " blocks are damaged in every copy; reads of these blocks fail");
  read_.lost = static_cast<std::uint16_t>(read_.lost + lost);
  context_.stats.lost_blocks += static_cast<unsigned>(lost);
}

bool Copying::ask_for_allocation() {
  if (!request_.keep_reserve || !context_.store.holds(request_.oid)) return false;
  context_.store.map(context_.now, id_, key(), context_.out->store);
  return true;
}

std::uint64_t Copying::new_bytes(std::uint32_t chunk, std::uint16_t blocks) const {
  const std::size_t first = std::size_t{chunk} * limits::blocks_per_chunk;
  const std::uint64_t here = first / 64 < allocated_.size() ? allocated_[first / 64] >> first % 64 : 0;
  return static_cast<std::uint64_t>(std::popcount(blocks & ~here)) * limits::block_size;
}

bool Copying::claim(std::uint64_t bytes) {
  if (!context_.reserve.fits(bytes)) return false;
  if (SD_BUG(pulls_share_space)) return true;
  context_.reserve.claim(bytes);
  claimed_ += bytes;
  return true;
}

// Which blocks the source has is not known yet, so all of each chunk is claimed. If that is too much, a stale copy may
// still catch up, because most changes are overwrites. It gets one such attempt in an epoch.
void Copying::claim_space(std::uint64_t chunks) {
  if (!request_.keep_reserve || (!request_.background && SD_BUG(pull_ignores_reserve))) return;
  std::uint64_t bytes = 0;
  for (std::uint32_t chunk = 0; chunk < limits::chunks_per_object; ++chunk)
    if ((chunks >> chunk & 1) != 0) bytes += new_bytes(chunk, UINT16_MAX);
  if (claim(bytes)) return;
  claims_by_chunk_ = std::ranges::any_of(allocated_, [](std::uint64_t word) { return word != 0; }) &&
                     !context_.reserve.is_excluded(request_.oid);
  SD_SOMETIMES(claims_by_chunk_, pull_overwrites_only);
  if (!claims_by_chunk_) fail(Status::no_space);
}

bool Copying::may_store(std::uint32_t chunk, std::uint16_t blocks) {
  if (!claims_by_chunk_ || claim(new_bytes(chunk, blocks))) return true;
  fail(Status::no_space);
  return false;
}

Copying::Next Copying::give_up_search() {
  search_->clear();
  // A drive that loses a write of metadata takes the strip back a version. Then no other strip ever fits its checksums.
  // In a range that is not clean, recovery finds outdated strips.
  if (const cluster::Vdi* vdi = context_.state.find(request_.vid);
      vdi && cluster::is_clean(context_.state, vdi->pool, ObjectRange::of(request_.oid)))
    context_.tell_owner(id_, request_);
  fail(Status::unavailable);
  return storing_ == 0 ? failed() : Next{};
}

Copying::Next Copying::tick() {
  const Time now = context_.now;
  if (throttled_) last_progress_ = now;
  if (!waits_for_members()) return {};
  if (now - last_progress_ > patience) fail(Status::unavailable);
  if (context_.state.generation(request_.vid) != request_.generation) fail(Status::busy);
  if (failure_ != Status::ok) return storing_ == 0 ? failed() : Next{};
  if (!search_->repeat()) {
    const Next next = give_up_search();
    if (next.kind != Next::Kind::go_on) return next;
  }
  // Over a slow path whatever is asked for again delays what is on its way.
  if (last_progress_ > last_asked_) repeats_ = 0;
  if (now - std::max(last_asked_, last_progress_) < repeat_after << std::min(repeats_, 3u)) return {};
  ++repeats_;
  last_asked_ = now;
  ask_again();
  return {};
}

std::string_view Copying::check_state() const {
  if (throttled_ && !request_.background) return "only what nobody waits for is throttled";
  return {};
}

}  // namespace sd::member_detail
