#include "core/mirror/transfer.hpp"

#include <algorithm>
#include <utility>

#include "core/base/sim_bug.hpp"

namespace sd::mirror {

Transfer::Transfer(const Options& options, History& history, client::MirrorPlan plan,
                   const client::MirrorTicket& ticket, const std::optional<client::MirrorTarget>& target, bool demoting)
    : options_(options),
      ticket_(ticket.ticket),
      by_blocks_(target.has_value()),
      follows_failure_(history.failures > 0),
      demoting_(demoting),
      progress_(ticket.progress),
      scan_(std::move(plan), ticket, target),
      batch_limit_(follows_failure_ ? 1 : options.batch_objects),
      throttle_(history.throttle) {}

void Transfer::run(Time now, std::uint64_t rate, Queries& out) {
  if (std::exchange(throttle_.rate, rate) != rate) throttle_.next_write = now;
  if (batch_.end == never) batch_.end = now + options_.checkpoint;
  for (Phase before = Phase::recording; before != batch_.phase;) {
    before = batch_.phase;
    if (before == Phase::copying) copy(now, out);
    if (before == Phase::flushing && in_flight_ == 0) batch_.phase = Phase::verifying;
    if (before == Phase::verifying) verify(out);
    if (before == Phase::confirmed) record(out);
  }
}

void Transfer::send(Query query, Queries& out) {
  progress_.sent_bytes += query.frame_size();
  ++in_flight_;
  out.push_back(std::move(query));
}

std::string Transfer::object_text(std::uint64_t object) const {
  const auto [vdi, index] = client::place_in(scan_.manifest(), object);
  return "object " + std::to_string(index) + " of VDI " + cluster::in_quotes(scan_.manifest().vdis[vdi].name);
}

// A cluster that is being demoted refuses both writes and a restart.
std::string Transfer::remedy_for_loss() const {
  if (demoting_ && !SD_BUG(demotion_hides_remedy))
    return "undo the demotion with `dog mirror promote --force` on the demoted cluster, overwrite or trim the blocks, "
           "then run `dog mirror sync --restart`";
  return "overwrite or trim them, then run `dog mirror sync --restart`";
}

// --- Reading and writing

bool Transfer::batch_is_full(Time now) const {
  return scan_.finished() ||
         (scan_.position() > progress_.objects && (batch_.objects >= batch_limit_ || now >= batch_.end));
}

// An object with known damage is not read at the target first, which would report that damage again. Writes
// beside a lost block of an erasure code are slow, and may be why the previous attempt timed out.
Transfer::Method Transfer::first_method(const Work& work) const {
  if (work.lost_there && follows_failure_) return Method::erase;
  if (work.lost_there || SD_BUG(mirror_sends_everything)) return Method::rewrite;
  return work.verify || !by_blocks_ ? Method::compare : Method::blocks;
}

void Transfer::copy(Time now, Queries& out) {
  constexpr Time max_burst = milliseconds(50);  // makes up for late wake-ups
  // At a low rate, reading ahead would only delay the next checkpoint.
  const bool slow = throttle_.rate != 0 && throttle_.rate < limits::object_size;
  throttle_.next_write = std::max(throttle_.next_write, now - std::min(now, max_burst));
  for (; next_deadline() <= now; writes_.pop_front()) {
    if (throttle_.rate != 0) throttle_.next_write += seconds(writes_.front().frame_size()) / throttle_.rate;
    send(std::move(writes_.front()), out);
  }
  while (reading_.size() < (slow ? 1 : max_reading) && writes_.size() < (slow ? 1 : max_writes)) {
    if (!retries_.empty()) {
      begin(retries_.front());
      retries_.pop_front();
    } else if (const auto work = batch_is_full(now) ? std::nullopt : scan_.take(out)) {
      ++batch_.objects;
      begin({*work, first_method(*work)});
    } else {
      break;
    }
  }
  for (; !reads_.empty() && reads_in_flight_ < max_reads; reads_.pop_front(), ++reads_in_flight_)
    out.push_back(std::move(reads_.front()));
  for (auto& [object, reading] : reading_)
    if (reading.refill) std::ranges::move(reading.refill->take_queries(), std::back_inserter(out));
  const bool idle = !scan_.waiting() && retries_.empty() && reading_.empty() && writes_.empty() && in_flight_ == 0;
  if (idle && batch_is_full(now)) flush(out);
}

void Transfer::begin(const Task& task) {
  const Work& work = task.work;
  Reading reading{task};
  const auto read = [&](Step step, const Blocks& blocks) {
    for (Query& query : scan_.reads(step, work, blocks)) {
      ++reading.pending;
      reading.missing_bytes += query.request.get_if<client::VdiRead>()->length;
      reads_.push_back(std::move(query));
    }
  };
  read(Step::read, task.method == Method::blocks ? work.in_cut : ~Blocks{});
  // The base keeps its damage after a refill, and a read would report that again.
  reading.base_failed = work.lost_here && task.method <= Method::compare;
  if (task.method <= Method::compare && !work.lost_here) read(Step::read_base, work.in_base);
  if (task.method == Method::patch) {
    ++reading.pending;
    writes_.push_back({Step::block_digests, client::MirrorBlockDigests{ticket_, work.object}, work.object});
  }
  if (reading.pending == 0) return queue_writes(reading);
  reading_.emplace(work.object, std::move(reading));
}

std::string Transfer::on_step_done(std::uint64_t object) {
  Reading& reading = reading_.at(object);
  if (--reading.pending > 0) return {};
  std::string why;
  if (!reading.cut_error.empty() && may_refill(reading)) {
    ++reading.pending;
    reading.refill.emplace(scan_, ticket_, reading.task.work);
    return {};
  }
  if (!reading.cut_error.empty()) {
    why = on_unreadable_source(reading);
  } else if (reading.missing_bytes != 0 && !reading.base_failed) {
    why = "a read returned the wrong number of bytes";
  } else if (reading.task.method == Method::erase && !std::exchange(reading.erased, true)) {
    ++reading.pending;
    writes_.push_back({Step::erase, client::MirrorErase{ticket_, object}, object});
    return {};
  } else {
    queue_writes(reading);
  }
  reading_.erase(object);
  return why;
}

bool Transfer::may_refill(const Reading& reading) const {
  const auto& [work, method, is_retry] = reading.task;
  return by_blocks_ && !reading.refill && !work.doubtful && method != Method::blocks && !SD_BUG(mirror_never_refills);
}

std::string Transfer::on_refill_reply(const Subject& subject, std::string_view bytes) {
  Reading& reading = reading_.at(subject.object);
  reading.refill->on_reply(subject, bytes);
  if (!reading.refill->done()) return {};
  if (auto object = reading.refill->take_object()) {
    reading.cut = std::move(*object);
    reading.cut_error.clear();
    reading.base_failed = true;
  }
  return on_step_done(subject.object);
}

// The target keeps what it has of the unchanged blocks, which may be their last good copy.
std::string Transfer::on_unreadable_source(const Reading& reading) {
  const Work& work = reading.task.work;
  if (reading.task.method == Method::blocks || reading.task.is_retry || work.doubtful ||
      (!by_blocks_ && work.changed().any()))
    return reading.cut_error + "; if blocks of " + object_text(work.object) + " are lost, " + remedy_for_loss();
  retries_.push_back({work, Method::blocks});
  writes_.push_back({Step::probe, client::MirrorDigest{ticket_, work.object}, work.object});
  return {};
}

// A block without a digest counts as different.
Blocks Transfer::blocks_to_send(const Reading& reading) {
  const auto& [work, method, is_retry] = reading.task;
  if (method <= Method::compare) return work.changed();
  Blocks blocks = ~Blocks{};
  std::string_view digests = reading.block_digests;
  for (std::uint32_t at = 0; at < work.length && digests.size() >= client::mirror_digest_size;
       at += limits::block_size) {
    if (digests.starts_with(client::mirror_digest(reading.cut.block(at).substr(0, work.length - at))))
      blocks.reset(at / limits::block_size);
    digests.remove_prefix(client::mirror_digest_size);
  }
  return blocks;
}

void Transfer::queue_writes(const Reading& reading) {
  const auto& [work, method, is_retry] = reading.task;
  const bool has_base = method == Method::erase || (method <= Method::compare && !reading.base_failed);
  Delta delta =
      delta_of(has_base ? &reading.base : nullptr, reading.cut, blocks_to_send(reading), work.length,
               throttle_.rate == 0 ? max_write_bytes : std::min<std::uint64_t>(throttle_.rate / 4, max_write_bytes));
  if (delta.writes.empty() && (method == Method::blocks || (method == Method::compare && !work.verify))) return;
  progress_.changed_bytes += delta.changed_bytes;
  const Blocks checked = method == Method::blocks ? delta.written : ~Blocks{};
  batch_.checks.insert_or_assign(work.object, Check{reading.task, checked, reading.cut.digest(checked, work.length)});
  for (auto& [extents, data] : delta.writes) {
    client::SdRequest request = client::MirrorWrite{ticket_, work.object, extents};
    if (by_blocks_)
      request = client::MirrorCheckedWrite{ticket_, work.object, extents,
                                           client::mirror_checksum(work.object, extents, data)};
    writes_.push_back({Step::write, std::move(request), work.object, std::move(data)});
  }
}

// --- Verifying

// Also without writes of its own: the digests may match because of those of an earlier attempt.
void Transfer::flush(Queries& out) {
  batch_.phase = Phase::flushing;
  if (SD_BUG(mirror_unflushed_progress)) return;
  std::size_t flushed = SIZE_MAX;
  for (const auto& [object, check] : batch_.checks)
    if (const std::size_t vdi = client::place_in(scan_.manifest(), object).vdi; std::exchange(flushed, vdi) != vdi)
      send({Step::flush, client::MirrorFlush{ticket_, object}}, out);
}

void Transfer::verify(Queries& out) {
  for (auto at = batch_.checks.lower_bound(batch_.next_check); at != batch_.checks.end() && in_flight_ < max_digests;
       ++at) {
    const auto& [object, check] = *at;
    client::SdRequest request = client::MirrorDigest{ticket_, object};
    if (!check.blocks.all()) request = client::MirrorDigestBlocks{ticket_, object, {client::pack_blocks(check.blocks)}};
    send({Step::digest, std::move(request), object}, out);
    batch_.next_check = object + 1;
  }
  if (in_flight_ > 0) return;
  batch_.checks.clear();
  batch_.next_check = 0;
  batch_.phase = retries_.empty() ? Phase::confirming : Phase::copying;
  if (retries_.empty()) out.push_back({Step::confirm, client::MirrorConfirm{scan_.manifest().mirror.text}});
}

void Transfer::record(Queries& out) {
  batch_.phase = Phase::recording;
  progress_.objects = scan_.position();
  progress_.sent_bytes += Query{Step::advance, client::MirrorAdvance{}}.frame_size();
  out.push_back({Step::advance,
                 client::MirrorAdvance{ticket_, progress_.objects, progress_.changed_bytes, progress_.sent_bytes}});
}

std::string Transfer::on_digest(std::uint64_t object, const std::string& digest) {
  const Check& check = batch_.checks.at(object);
  if (digest == check.digest || SD_BUG(mirror_skips_digest)) return {};
  const Method method = check.task.method;
  const bool failed = !check.error.empty();
  if (method == Method::compare && by_blocks_ && !failed)
    retries_.push_back({check.task.work, Method::patch, true});
  else if (method == Method::compare || (method < Method::rewrite && failed))
    retries_.push_back({check.task.work, Method::rewrite, true});
  else if (method == Method::rewrite && failed && by_blocks_)
    retries_.push_back({check.task.work, Method::erase, true});
  else
    return failed ? check.error : object_text(object) + " has the wrong digest on the target and is sent again";
  return {};
}

// --- Replies

std::string Transfer::on_reply(const Subject& subject, std::string bytes) {
  const auto [step, object, offset] = subject;
  if (step == Step::changes || step == Step::stored || step == Step::stored_there)
    return scan_.on_page(step, bytes) ? "" : "the list of changes is invalid";
  if (step == Step::confirm) {
    batch_.phase = Phase::confirmed;
    return {};
  }
  if (Refill::owns(step)) return on_refill_reply(subject, bytes);
  if (is_remote(step)) {
    --in_flight_;
    if (step == Step::digest) return on_digest(object, bytes);
    if (step == Step::block_digests) reading_.at(object).block_digests = std::move(bytes);
    return step == Step::erase || step == Step::block_digests ? on_step_done(object) : "";
  }
  --reads_in_flight_;
  Reading& reading = reading_.at(object);
  reading.missing_bytes -= bytes.size();
  (step == Step::read ? reading.cut : reading.base).add(offset, std::move(bytes));
  return on_step_done(object);
}

std::string Transfer::on_refusal(const Subject& subject, const client::Failure& failure) {
  const auto [step, object, offset] = subject;
  const std::string& why = failure.message;
  if (failure.error != client::SdError::eio && step != Step::refill) return why;
  if (Refill::owns(step)) return on_refill_reply(subject, {});
  if (step == Step::read)
    reading_.at(object).cut_error = why;
  else if (step == Step::read_base)
    reading_.at(object).base_failed = true;
  else if (step == Step::write || step == Step::digest)
    batch_.checks.at(object).error = why;
  else if (step != Step::probe && step != Step::block_digests)
    return why;
  else if (step == Step::probe && scan_.manifest().is_final)
    return object_text(object) + " has lost blocks on both clusters; " + remedy_for_loss();
  return on_reply(subject, {});
}

void Transfer::next_batch() {
  batch_ = {};
  batch_limit_ = std::min<std::size_t>(2 * batch_limit_, options_.batch_objects);
}

Time Transfer::next_deadline() const {
  return !writes_.empty() && in_flight_ < max_writes ? throttle_.next_write : never;
}

}  // namespace sd::mirror
