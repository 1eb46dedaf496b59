#include "core/mirror/transfer.hpp"

#include <algorithm>
#include <utility>

#include "core/base/sim_bug.hpp"
#include "core/mirror/delta.hpp"

namespace sd::mirror {

Transfer::Transfer(const Options& options, History& history, client::MirrorPlan plan,
                   const client::MirrorTicket& ticket)
    : options_(options),
      history_(history),
      ticket_(ticket.ticket),
      progress_(ticket.progress),
      scan_(std::move(plan), ticket.progress.objects),
      batch_limit_(history.failures > 0 ? 1 : options.batch_objects) {}

void Transfer::run(Time now, std::uint64_t rate, Queries& out) {
  if (std::exchange(throttle_.rate, rate) != rate) throttle_.next_write = now;
  if (batch_.end == never) batch_.end = now + options_.checkpoint;
  if (batch_.phase == Phase::copying) copy(now, out);
  if (batch_.phase == Phase::flushing && in_flight_ == 0) batch_.phase = Phase::verifying;
  if (batch_.phase == Phase::verifying) verify(out);
}

void Transfer::send(Query query, Queries& out) {
  progress_.sent_bytes += query.frame_size();
  ++in_flight_;
  out.push_back(std::move(query));
}

bool Transfer::batch_is_full(Time now) const {
  return scan_.finished() ||
         (scan_.position() > progress_.objects && (batch_.objects >= batch_limit_ || now >= batch_.end));
}

void Transfer::copy(Time now, Queries& out) {
  constexpr Time max_burst = milliseconds(50);  // makes up for late wake-ups
  throttle_.next_write = std::max(throttle_.next_write, now - std::min(now, max_burst));
  for (; next_deadline() <= now; writes_.pop_front()) {
    if (throttle_.rate != 0) throttle_.next_write += seconds(writes_.front().frame_size()) / throttle_.rate;
    send(std::move(writes_.front()), out);
  }
  // At a low rate, reading ahead would only delay the next checkpoint.
  const bool slow = throttle_.rate != 0 && throttle_.rate < limits::object_size;
  while (!batch_is_full(now) && reading_.size() < (slow ? 1 : max_reading) &&
         writes_.size() < (slow ? 1 : max_writes)) {
    const auto taken = scan_.take(out);
    if (!taken) break;
    reading_.emplace(taken->object, Reading{*taken});
    ++batch_.objects;
  }
  if (batch_is_full(now) && !scan_.waiting() && reading_.empty() && writes_.empty() && in_flight_ == 0) flush(out);
}

void Transfer::compare(Reading& reading) {
  const std::uint64_t object = reading.taken.object;
  reading.cut.resize(reading.taken.length);
  reading.base.resize(reading.taken.length);
  std::optional<std::string_view> base;
  if (!history_.whole_objects && !SD_BUG(mirror_sends_everything)) base = reading.base;
  Delta delta =
      delta_of(base, reading.cut,
               throttle_.rate == 0 ? max_write_bytes : std::min<std::uint64_t>(throttle_.rate / 4, max_write_bytes));
  if (delta.writes.empty()) return;
  progress_.changed_bytes += delta.changed_bytes;
  batch_.digests[object] = client::mirror_digest(reading.cut);
  for (Delta::Write& write : delta.writes)
    writes_.push_back(
        {Step::write, client::MirrorWrite{ticket_, object, write.extents}, object, std::move(write.data)});
}

void Transfer::flush(Queries& out) {
  batch_.phase = Phase::flushing;
  if (SD_BUG(mirror_unflushed_progress)) return;
  std::size_t flushed = SIZE_MAX;
  for (const auto& [object, digest] : batch_.digests)
    if (const std::size_t vdi = client::place_in(scan_.manifest(), object).vdi; std::exchange(flushed, vdi) != vdi)
      send({Step::flush, client::MirrorFlush{ticket_, object}}, out);
}

void Transfer::verify(Queries& out) {
  for (auto at = batch_.digests.lower_bound(batch_.next_digest); at != batch_.digests.end() && in_flight_ < max_digests;
       ++at) {
    send({Step::digest, client::MirrorDigest{ticket_, at->first}, at->first}, out);
    batch_.next_digest = at->first + 1;
  }
  if (in_flight_ > 0) return;
  batch_.phase = Phase::recording;
  progress_.objects = scan_.position();
  progress_.sent_bytes += Query{Step::advance, client::MirrorAdvance{}}.frame_size();
  out.push_back({Step::advance,
                 client::MirrorAdvance{ticket_, progress_.objects, progress_.changed_bytes, progress_.sent_bytes}});
}

std::string Transfer::on_digest(std::uint64_t object, const std::string& digest) {
  if (digest == batch_.digests.at(object) || SD_BUG(mirror_skips_digest)) return {};
  if (history_.mismatch == object) history_.whole_objects = true;
  if (!history_.mismatch || *history_.mismatch < progress_.objects || object < *history_.mismatch)
    history_.mismatch = object;
  const auto [vdi, index] = client::place_in(scan_.manifest(), object);
  return "object " + std::to_string(index) + " of VDI " + cluster::in_quotes(scan_.manifest().vdis[vdi].name) +
         " has the wrong digest on the target and is sent again";
}

std::string Transfer::on_reply(Step step, std::uint64_t object, std::string bytes) {
  if (is_remote(step)) {
    --in_flight_;
    return step == Step::digest ? on_digest(object, bytes) : "";
  }
  if (step == Step::sources) return scan_.on_sources(bytes) ? "" : "the allocation map has the wrong size";
  Reading& reading = reading_.at(object);
  if (step == Step::read && bytes.size() != reading.taken.length) return "a read returned the wrong number of bytes";
  (step == Step::read ? reading.cut : reading.base) = std::move(bytes);
  if (--reading.taken.reads > 0) return {};
  compare(reading);
  reading_.erase(object);
  return {};
}

void Transfer::next_batch() {
  batch_ = {};
  batch_limit_ = std::min<std::size_t>(2 * batch_limit_, options_.batch_objects);
}

Time Transfer::next_deadline() const {
  return !writes_.empty() && in_flight_ < max_writes ? throttle_.next_write : never;
}

}  // namespace sd::mirror
