#include "core/vdi_jobs/conversion.hpp"

#include <algorithm>
#include <array>
#include <bit>

#include "core/base/limits.hpp"
#include "core/base/runs.hpp"
#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/cluster/degradation.hpp"
#include "core/cluster/redundancy.hpp"
#include "core/cluster/stalls.hpp"

namespace sd {

namespace {

constexpr std::uint64_t most_objects = 8;        // of a window, that exist
constexpr std::uint64_t most_looked_at = 65536;  // whether they do or not
constexpr std::size_t copies_at_once = 4;
constexpr std::size_t pieces_at_once = 2;  // of an object
// Fits into the smallest journals, and leaves slow paths to others in between.
constexpr std::uint64_t piece_size = 128u << 10;
constexpr Time repeat_move_after = seconds(1);
constexpr Time least_patience = seconds(5), most_patience = seconds(40);  // then writes are not held any longer
constexpr Time retry_after = seconds(10);
constexpr Time first_rest = seconds(1);
constexpr Time linger = seconds(10);  // longer than a gateway waits before it asks another owner

std::uint64_t object_of(std::uint64_t offset) { return offset / limits::object_size; }

bool bit(const Payload& payload, std::uint64_t i) {
  std::uint64_t at = i / 8;
  for (const Slice& slice : payload) {
    if (at < slice.size()) return (slice.data()[at] & std::byte{1} << (i % 8)) != std::byte{0};
    at -= slice.size();
  }
  return false;
}

// The positions of the first `most` set bits.
std::vector<std::uint64_t> set_bits(const Payload& payload, std::size_t most = SIZE_MAX) {
  std::vector<std::uint64_t> found;
  std::uint64_t first = 0;
  for (const Slice& slice : payload)
    for (const std::byte byte : slice.bytes()) {
      for (auto bits = std::to_integer<unsigned>(byte); bits != 0 && found.size() < most; bits &= bits - 1)
        found.push_back(first + static_cast<unsigned>(std::countr_zero(bits)));
      first += 8;
    }
  return found;
}

std::string why_blocked(const cluster::State& state, const cluster::Vdi& vdi, Status status) {
  if (status == Status::unavailable) return cluster::why_unavailable(state, vdi);
  if (status != Status::no_space) return std::string(to_string(status));
  return std::string("a node has no space left beyond the reserve for client writes; add or free space") +
         (vdi.returning ? "" : ", or run `dog vdi move NAME --cancel`");
}

}  // namespace

Conversion::Conversion(Time now, const cluster::Vdi& disk, BufferPool& pool, const cluster::State& state,
                       const cluster::Placement& placement)
    : pool_(pool),
      state_(state),
      placement_(placement),
      disk_(disk.vid),
      successor_(disk.successor),
      known_as_(disk.known_as),
      created_index_(state.vdis.at(disk.successor).created_index),
      returning_(disk.returning),
      most_moved_(disk.most_moved),
      cancelled_(disk.cancelled),
      since_(now),
      // Requests that an earlier owner was asked come again within this time, while the disk still has what they are
      // about.
      next_(now + first_rest),
      window_objects_(most_objects),
      patience_(least_patience),
      moved_(disk.moved),
      window_end_(disk.moved) {}

const cluster::Vdi* Conversion::entry() const {
  const cluster::Vdi* next = state_.find(successor_);
  return next && next->created_index == created_index_ && next->predecessor == disk_ ? state_.find(disk_) : nullptr;
}

// --- Requests of clients

bool may_be_applied(const IoRequest& request, std::uint64_t generation) {
  const bool was_interrupted = request.attempt == replication::Attempt::any && !SD_BUG(move_forgets_own_writes);
  return request.first_index < generation || was_interrupted;
}

void Conversion::submit(Time now, std::uint64_t ticket, IoRequest&& request, bool repeated, ConversionEffects& out) {
  throttle_.on_foreground(now);
  Request made;
  made.ticket = ticket;
  made.kind = request.kind;
  const std::uint64_t id = requests_.insert(std::move(made));
  if (request.kind == IoRequest::Kind::flush || request.kind == IoRequest::Kind::map)
    ask_both(id, request, out);
  else
    split(id, std::move(request), repeated, out);
}

void Conversion::ask_both(std::uint64_t id, const IoRequest& request, ConversionEffects& out) {
  Request& made = *requests_.find(id);
  made.first = object_of(request.offset);
  made.count = request.length;
  made.moved = moved_;
  made.parts_left = 2;
  made.answers.resize(2);
  for (const bool at_disk : {true, false}) {
    Part part;
    part.request = id;
    part.position = at_disk ? 0 : 1;
    part.at_disk = at_disk;
    IoRequest copy = request;
    send(std::move(part), std::move(copy), out);
  }
}

// Cut where another entry begins, or the window; what comes again, into single objects.
void Conversion::split(std::uint64_t id, IoRequest&& request, bool repeated, ConversionEffects& out) {
  const bool check = request.kind == IoRequest::Kind::check;
  const bool writes = request.kind == IoRequest::Kind::write || request.kind == IoRequest::Kind::zero;
  struct Cut {
    std::uint64_t offset, length;
  };
  std::vector<Cut> cuts;
  if (check) {
    // Answers for what it has checked; whoever asks goes on from there.
    const std::uint64_t first = object_of(request.offset);
    const std::uint64_t length = first < moved_ ? std::min(request.length, moved_ - first) : request.length;
    cuts.push_back({request.offset, length});
  } else {
    const std::uint64_t end = request.offset + request.length;
    for (std::uint64_t at = request.offset; at < end || cuts.empty();) {
      std::uint64_t until = end;
      for (const std::uint64_t border : {moved_ * limits::object_size, window_end_ * limits::object_size})
        if (border > at) until = std::min(until, border);
      if (writes && repeated) until = std::min(until, (object_of(at) + 1) * limits::object_size);
      cuts.push_back({at, until - at});
      at = until;
    }
  }
  Request& made = *requests_.find(id);
  made.parts_left = static_cast<std::uint32_t>(cuts.size());
  made.answers.resize(cuts.size());
  const Slice data = cuts.size() > 1 && !request.payload.empty() ? joined(request.payload, pool_) : Slice{};
  for (std::size_t i = 0; i < cuts.size(); ++i) {
    IoRequest piece = request;
    piece.offset = cuts[i].offset;
    piece.length = cuts[i].length;
    if (!data.empty()) {
      const std::uint64_t from = piece.offset - request.offset;
      piece.payload.clear();
      piece.payload.push_back(data.part(from, piece.length));
    }
    Part part;
    part.request = id;
    part.position = static_cast<std::uint32_t>(i);
    part.first = object_of(piece.offset);
    part.last = check ? part.first + std::max<std::uint64_t>(piece.length, 1) - 1
                      : object_of(piece.offset + std::max<std::uint64_t>(piece.length, 1) - 1);
    part.writes = writes;
    part.unsure_of_disk = part.unsure_of_successor = writes && repeated;
    place(std::move(part), std::move(piece), out);
  }
}

// To whom its objects belong; or it waits until that is clear.
void Conversion::place(Part&& part, IoRequest&& request, ConversionEffects& out) {
  part.at_disk = part.first >= moved_;
  if (part.at_disk ? part.unsure_of_successor && part.first < most_moved_ && !SD_BUG(cancel_forgets_writes)
                   : part.unsure_of_disk && !SD_BUG(forget_before_move)) {
    SD_SOMETIMES(true, write_recalled);
    IoRequest question = request;
    question.kind = IoRequest::Kind::recall;
    question.payload.clear();
    question.fua = false;
    part.purpose = For::recall;
    part.at_disk = !part.at_disk;
    part.again = std::move(request);
    return send(std::move(part), std::move(question), out);
  }
  if (part.writes && holds(part.first) && !SD_BUG(write_while_moving)) {
    SD_SOMETIMES(true, write_held_for_move);
    held_.push_back({std::move(part), std::move(request)});
    return;
  }
  send(std::move(part), std::move(request), out);
}

void Conversion::send(Part&& part, IoRequest&& request, ConversionEffects& out) {
  request.vid = part.at_disk ? disk_ : successor_;
  const bool is_copy = part.purpose == For::store;
  out.submissions.push_back({parts_.insert(std::move(part)), std::move(request), is_copy});
}

void Conversion::answer(std::uint64_t id, std::uint32_t position, Status status, Payload&& payload,
                        ConversionEffects& out) {
  Request& request = *requests_.find(id);
  if (request.status == Status::ok) request.status = status;
  request.answers[position] = std::move(payload);
  if (--request.parts_left > 0) return;
  IoDone done;
  done.ticket = request.ticket;
  done.status = request.status;
  if (request.status == Status::ok && request.kind == IoRequest::Kind::map)
    done.payload = merged_map(request);
  else if (request.status == Status::ok)
    for (Payload& part : request.answers)
      for (Slice& slice : part) done.payload.push_back(std::move(slice));
  out.done.push_back(std::move(done));
  requests_.erase(id);
}

// An object is where it was when the question was asked, or has moved since: in doubt it may hold data.
Payload Conversion::merged_map(Request& request) const {
  Slice bits = pool_.zeros((request.count + 7) / 8);
  for (std::uint64_t i = 0; i < request.count; ++i) {
    const bool moved = request.first + i < request.moved;
    if (bit(request.answers[moved ? 1 : 0], i)) bits.mutable_data()[i / 8] |= std::byte{1} << (i % 8);
  }
  Payload payload;
  if (!bits.empty()) payload.push_back(std::move(bits));
  return payload;
}

void Conversion::on_done(Time now, std::uint64_t id, IoDone&& done, ConversionEffects& out) {
  auto part = parts_.take(id);
  if (!part) return;
  switch (part->purpose) {
    case For::client: answer(part->request, part->position, done.status, std::move(done.payload), out); break;
    case For::recall:
      if (over_ && returning_) done.status = Status::stale;  // the disk may be frozen or converted again by now
      if (done.status == Status::not_found) {
        IoRequest request = std::move(part->again);
        part->purpose = For::client;
        (part->at_disk ? part->unsure_of_disk : part->unsure_of_successor) = false;
        place(std::move(*part), std::move(request), out);
        return;
      }
      answer(part->request, part->position, done.status, {}, out);
      break;
    default: on_work_done(now, *part, std::move(done), out); break;
  }
  advance(now, out);
}

void Conversion::release(ConversionEffects& out) {
  for (Held& held : std::exchange(held_, {})) place(std::move(held.part), std::move(held.request), out);
}

void Conversion::give_up(ConversionEffects& out) {
  requests_.each([&](std::uint64_t, Request& request) { out.done.push_back({request.ticket, Status::stale, {}}); });
  requests_ = {};
  parts_ = {};
  held_.clear();
  over_ = true;
}

// --- The window

bool Conversion::busy_at(bool target, std::uint64_t first, std::uint64_t last, bool writes_only) const {
  bool busy = false;
  parts_.each([&](std::uint64_t, const Part& part) {
    const bool client = part.purpose == For::client && is_at_target(part) == target && (part.writes || !writes_only);
    busy = busy || (client && part.first <= last && part.last >= first);
  });
  return busy;
}

// On the way back the target may still have reads and trims from the time when it was the source.
bool Conversion::is_drained() const {
  const std::uint64_t first = first_of(window()), last = first + window() - 1;
  if (busy_at(false, first, last, true)) return false;
  if (!returning_) return true;
  bool trims = false;
  parts_.each([&](std::uint64_t, const Part& part) { trims |= part.purpose == For::trim && is_at_target(part); });
  return !trims && !busy_at(true, first, last, false);
}

// Something of the window is under way.
bool Conversion::works() const {
  bool works = false;
  parts_.each([&](std::uint64_t, const Part& part) { works = works || is_of_window(part); });
  return works;
}

void Conversion::enter(Time now, Stage stage) {
  stage_ = stage;
  since_ = now;
}

void Conversion::internal(For purpose, bool to_target, IoRequest::Kind kind, std::uint64_t index, std::uint64_t offset,
                          std::uint64_t length, Payload&& payload, ConversionEffects& out) {
  Part part;
  part.purpose = purpose;
  part.first = part.last = index;
  part.offset = offset;
  part.at_disk = to_target == returning_;
  IoRequest request;
  request.kind = kind;
  request.created_index = known_as_;
  request.offset = index * limits::object_size + offset;
  request.length = length;
  request.payload = std::move(payload);
  send(std::move(part), std::move(request), out);
}

// A few objects that exist, and all between them that do not. As slow as recovery.
void Conversion::scout(Time now, ConversionEffects& out) {
  window_began_ = now;
  scouted_ = std::min(left(), most_looked_at);
  failed_ = Status::ok;
  enter(now, Stage::scouting);
  // The target first: that only loads its index, which would otherwise happen while writes are held.
  internal(For::scout, true, IoRequest::Kind::map, first_of(scouted_), 0, scouted_, {}, out);
}

void Conversion::begin_window(Time now, const Payload& map) {
  const auto existing = set_bits(map, returning_ ? SIZE_MAX : window_objects_ + 1);
  std::uint64_t count = scouted_;
  if (existing.size() > window_objects_)
    count = returning_ ? scouted_ - 1 - existing[existing.size() - 1 - window_objects_] : existing.back();
  throttle_.take(now, std::min(existing.size(), window_objects_) * limits::object_size, state_.recovery_rates);
  window_began_ = now;
  window_end_ = returning_ ? moved_ - count : moved_ + count;
  size_ = entry()->size;
  generation_ = state_.generation(disk_);
  told_ = looked_ = false;
  copies_.clear();
  enter(now, Stage::draining);
}

// The owner may still have that index in memory, but it could be lost. The source must stay until that is known.
bool Conversion::is_target_index_away() const {
  const cluster::Vdi& target = *state_.find(returning_ ? disk_ : successor_);
  const std::uint64_t first = first_of(window()), last = first + std::max<std::uint64_t>(window(), 1) - 1;
  return std::ranges::any_of(std::array{first, last}, [&](std::uint64_t object) {
    return cluster::is_index_away(state_, placement_, target, static_cast<std::uint32_t>(object));
  });
}

// Goes on from whatever is complete.
void Conversion::advance(Time now, ConversionEffects& out) {
  if (over_ || !entry()) return;
  if (failed_ != Status::ok && !told_) {
    // Its requests in flight can take long to fail. Their results are ignored, so writes need not wait for them.
    window_end_ = moved_;
    release(out);
    if (!works()) window_failed(now, failed_, out);
    return;
  }
  if (stage_ == Stage::draining && is_drained()) {
    enter(now, Stage::looking);
    for (const bool target : {false, true})
      internal(For::look, target, IoRequest::Kind::map, first_of(window()), 0, window(), {}, out);
  }
  if (stage_ == Stage::copying) copy_on(out);
  if (stage_ == Stage::copying && !works()) {
    enter(now, Stage::flushing);
    if (!SD_BUG(move_before_flush)) internal(For::flush, true, IoRequest::Kind::flush, 0, 0, 0, {}, out);
  }
  if (stage_ == Stage::flushing && !works()) {
    // A flush passes over members that have gone, and power may have taken what they were sent.
    if (state_.generation(disk_) != generation_ || is_target_index_away())
      return window_failed(now, Status::unavailable, out);
    enter(now, Stage::moving);
    propose(now, out);
  }
  trim(out);
}

void Conversion::on_work_done(Time now, const Part& part, IoDone&& done, ConversionEffects& out) {
  if (part.purpose == For::trim) return;  // what stays is removed with the source, or as garbage
  const auto copy = std::ranges::find(copies_, part.first, &Copy::index);
  if (copy != copies_.end() && part.purpose == For::lossy) {
    done.status = copy->lossy->on_done(part.offset, done.status, done.payload);
    --copy->lossy_left;
  } else if (copy != copies_.end() && part.purpose == For::fetch && done.status == Status::damaged &&
             may_give_up_blocks()) {
    const Redundancy target = requested_redundancy(*state_.find(returning_ ? disk_ : successor_));
    if (!copy->lossy) copy->lossy = std::make_unique<LossyCopy>(pool_, static_cast<std::uint32_t>(copy->end), target);
    copy->next = copy->end;
    done.status = Status::ok;
    patience_ = most_patience;
  }
  if (done.status != Status::ok) {
    if (failed_ == Status::ok) failed_ = done.status;
    return;
  }
  if (failed_ != Status::ok) return;
  if (part.purpose == For::scout) {
    if (!is_at_target(part)) return begin_window(now, done.payload);
    return internal(For::scout, false, IoRequest::Kind::map, first_of(scouted_), 0, scouted_, {}, out);
  }
  if (part.purpose == For::look) {
    for (const std::uint64_t position : set_bits(done.payload)) {
      const std::uint64_t index = first_of(window()) + position;
      auto at = std::ranges::lower_bound(copies_, index, {}, &Copy::index);
      if (at == copies_.end() || at->index != index) at = copies_.insert(at, Copy{index});
      (is_at_target(part) ? at->garbage : at->exists) = true;
    }
    if (std::exchange(looked_, true)) enter(now, Stage::copying);
    return;
  }
  if (part.purpose == For::flush || copy == copies_.end()) return;
  if (part.purpose == For::fetch && !copy->lossy) store(*copy, part, done.payload, out);
  if (part.purpose == For::remove) copy->clearing = false;
  --copy->left;
}

void Conversion::copy_on(ConversionEffects& out) {
  std::size_t active = 0;
  for (Copy& copy : copies_) {
    if (active >= std::min<std::uint64_t>(copies_at_once, window_objects_)) return;
    if (!copy.begun) begin_copy(copy, out);
    while (!copy.clearing && copy.next < copy.end && copy.left < pieces_at_once) {
      const std::uint64_t length = std::min<std::uint64_t>(piece_size, copy.end - copy.next);
      ++copy.left;
      internal(For::fetch, false, IoRequest::Kind::read, copy.index, copy.next, length, {}, out);
      copy.next += length;
    }
    if (copy.lossy && copy.left == copy.lossy_left) copy_lossy(copy, out);
    if (copy.left > 0) ++active;
  }
}

// Not at the first attempt, and not while a node that may have a good copy is expected back.
bool Conversion::may_give_up_blocks() const {
  return complained_ && entry() && cluster::is_clean(state_, *entry()) &&
         std::ranges::all_of(state_.members, [&](const auto& each) {
           return each.second.takes_writes() || each.second.vnodes == 0 || (!each.second.up && !each.second.placed);
         });
}

void Conversion::copy_lossy(Copy& copy, ConversionEffects& out) {
  while (auto request = copy.lossy->next()) {
    Part part;
    part.purpose = For::lossy;
    part.first = part.last = copy.index;
    part.offset = request->offset;
    part.at_disk = (request->kind == IoRequest::Kind::read) != returning_;
    if (request->kind == IoRequest::Kind::lose)
      out.notices.push_back("VDI " + entry()->name + ": object " + std::to_string(copy.index) +
                            " is converted without its lost blocks: " + std::to_string(copy.lossy->lost_blocks()));
    request->created_index = known_as_;
    request->offset += copy.index * limits::object_size;
    ++copy.left;
    ++copy.lossy_left;
    send(std::move(part), std::move(*request), out);
  }
}

// The successor's writes to one object take effect in the order in which they are asked for. The disk may share data,
// and then a trim can take longer than a later write.
void Conversion::begin_copy(Copy& copy, ConversionEffects& out) {
  copy.begun = true;
  if (copy.garbage && !SD_BUG(move_over_garbage)) {
    ++copy.left;
    copy.clearing = returning_;
    internal(For::remove, true, IoRequest::Kind::zero, copy.index, 0, limits::object_size, {}, out);
  }
  if (copy.exists) copy.end = std::min<std::uint64_t>(limits::object_size, size_ - copy.index * limits::object_size);
}

// What is all zeros stays a hole, unless it is small: small writes to an erasure-coded object each read their stripe.
void Conversion::store(Copy& copy, const Part& part, const Payload& payload, ConversionEffects& out) {
  const Slice data = joined(payload, pool_);
  const cluster::Vdi* target = state_.find(returning_ ? disk_ : successor_);
  const std::size_t smallest_hole = target && target->policy != 0 ? limits::chunk_size : limits::block_size;
  for (const Run& run : runs_of_data(data.bytes(), smallest_hole, piece_size)) {
    Payload piece;
    piece.push_back(data.part(run.offset, run.length));
    ++copy.left;
    internal(For::store, true, IoRequest::Kind::write, part.first, part.offset + run.offset, run.length,
             std::move(piece), out);
  }
}

void Conversion::propose(Time now, ConversionEffects& out) {
  const cluster::Vdi& vdi = *entry();
  told_ = true;
  next_ = now + repeat_move_after;
  cluster::MoveOn move;
  move.disk = vdi.disk();
  move.generation = state_.generation(disk_);
  move.from = moved_;
  move.to = window_end_;
  move.finish = stage_ == Stage::finishing;
  move.cancelled = cancelled_;
  out.proposals.push_back(move);
}

void Conversion::window_failed(Time now, Status status, ConversionEffects& out) {
  SD_SOMETIMES(true, move_given_up);
  if (!std::exchange(complained_, true))
    out.notices.push_back("VDI " + entry()->name + ": conversion to the new redundancy is blocked at object " +
                          std::to_string(moved_) + " of " + std::to_string(entry()->objects()) + ": " +
                          why_blocked(state_, *entry(), status));
  window_end_ = moved_;
  failed_ = Status::ok;
  window_objects_ = std::max<std::uint64_t>(window_objects_ / 2, 1);
  patience_ = std::min(patience_ * 2, most_patience);
  enter(now, Stage::resting);
  next_ = now + (status == Status::unavailable ? repeat_move_after : retry_after);
  release(out);
}

void Conversion::on_state(Time now, ConversionEffects& out) {
  const cluster::Vdi* vdi = entry();
  if (!vdi) {
    over_ = true;
    return;
  }
  if (std::exchange(rates_, state_.recovery_rates) != state_.recovery_rates) {
    if (stage_ == Stage::resting && next_ == throttle_.free_at()) next_ = now;
    throttle_ = {};
  }
  if (vdi->returning != returning_)
    turn_back(*vdi);
  else if (vdi->moved == moved_)
    return;
  next_ = std::max(now, throttle_.free_at());
  for (const Copy& copy : copies_)
    if (copy.exists && (copy.index < vdi->moved) != returning_) untrimmed_.push_back(copy.index);
  copies_.clear();
  moved_ = vdi->moved;
  window_end_ = moved_;
  told_ = complained_ = false;
  failed_ = Status::ok;
  window_objects_ = std::min(window_objects_ * 2, most_objects);
  patience_ = least_patience;
  enter(now, Stage::resting);
  release(out);
  trim(out);
}

// The log refuses the present window now, so it can be dropped at any stage. What it still writes to the successor
// lies beyond Vdi::moved, and is never read.
void Conversion::turn_back(const cluster::Vdi& vdi) {
  std::vector<std::uint64_t> of_window;
  parts_.each([&](std::uint64_t id, const Part& part) {
    if (is_of_window(part)) of_window.push_back(id);
  });
  for (const std::uint64_t id : of_window) parts_.erase(id);
  copies_.clear();
  untrimmed_.clear();
  throttle_ = {};
  returning_ = true;
  most_moved_ = vdi.most_moved;
  cancelled_ = vdi.cancelled;
}

// A read that is still under way must not see it.
void Conversion::trim(ConversionEffects& out) {
  std::erase_if(untrimmed_, [&](std::uint64_t index) {
    if (busy_at(false, index, index, false)) return false;
    internal(For::trim, false, IoRequest::Kind::zero, index, 0, limits::object_size, {}, out);
    return true;
  });
}

std::optional<std::uint64_t> Conversion::lingers_since() const {
  if (stage_ != Stage::lingering || over_ || !entry()) return std::nullopt;
  return state_.find(successor_)->moved_all;
}

void Conversion::linger_until(Time at) {
  if (at > since_ + linger) since_ = at - linger;
}

void Conversion::tick(Time now, ConversionEffects& out) {
  if (over_ || !entry()) return;
  switch (stage_) {
    case Stage::resting:
      if (now < next_ || works()) return;
      if (left() > 0)
        scout(now, out);
      else
        enter(now, Stage::lingering);
      return;
    case Stage::scouting:
    case Stage::draining:
    case Stage::looking:
    case Stage::copying:
    case Stage::flushing:
      if (now - window_began_ < patience_ || failed_ != Status::ok) return;
      failed_ = Status::unavailable;
      advance(now, out);
      return;
    case Stage::moving:
      if (now >= next_) propose(now, out);
      return;
    case Stage::lingering:
      if (left() > 0) {  // it has grown
        enter(now, Stage::resting);
        return;
      }
      if (now - since_ < linger || !untrimmed_.empty()) return;
      enter(now, Stage::finishing);
      propose(now, out);
      return;
    case Stage::finishing:
      if (left() > 0) {
        enter(now, Stage::resting);
        next_ = now;
      } else if (now >= next_) {
        propose(now, out);
      }
      return;
  }
}

Time Conversion::next_deadline() const {
  if (over_ || !entry()) return never;
  switch (stage_) {
    case Stage::resting: return works() ? never : next_;
    case Stage::scouting:
    case Stage::draining:
    case Stage::looking:
    case Stage::copying:
    case Stage::flushing: return failed_ == Status::ok ? window_began_ + patience_ : never;
    case Stage::moving:
    case Stage::finishing: return next_;
    case Stage::lingering: return untrimmed_.empty() ? since_ + linger : never;
  }
  return never;
}

std::string_view Conversion::check_state() const {
  if (returning_ ? window_end_ > moved_ : window_end_ < moved_) return "a window begins where the last one ended";
  if (!held_.empty() && window_end_ == moved_ && !over_) return "writes are held for a window";
  for (const Held& held : held_)
    if (!holds(held.part.first) || !holds(held.part.last)) return "a write that is held lies within the window";
  return {};
}

}  // namespace sd
