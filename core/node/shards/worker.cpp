#include "core/node/shards/worker.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/node/places.hpp"

namespace sd {

Worker::Worker(NodeOptions options, ShardIndex index, BufferPool& pool)
    : options_(std::move(options)),
      router_(state_, options_, index),
      vdis_(options_, state_, placement_, pool, router_, *this),
      links_(options_, state_, pool, router_.outbox,
             [this](NodeId from, peer::Message&& message) { deliver(from, std::move(message)); }),
      stores_(pool) {
  vdi_shard_ = &vdis_;
}

ShardOutbox& Worker::outbox() { return router_.outbox; }

// --- Each call

bool Worker::may_serve(Time now) const {
  return now < lease_.serves_until || (SD_BUG(shard_outlives_lease) && lease_.serves_until != 0);
}

void Worker::begin(Time now, Effects& fx) {
  now_ = now;
  fx_ = &fx;
  vdis_.set_time(now);
  refresh();
}

void Worker::refresh() {
  if (may_serve(now_) == vdis_.serving()) return;
  vdis_.latency.forget();
  vdis_.set_serving(!vdis_.serving());
}

void Worker::settle() {
  if (vdis_.nbd.waits()) vdis_.resolve_clients(*fx_);
  for (bool busy = true; busy;) {
    busy = vdis_.carry_requests();
    busy |= carry_stores();
    busy |= vdis_.carry_messages();
    busy |= vdis_.carry_answers(*fx_);
    busy |= vdis_.carry_cached(*fx_);
    if (busy) continue;
    stores_.end_step(now_, store_fx_);
    busy = !store_fx_.direct.empty();
  }
  for (DiskOp& op : store_fx_.disk) fx_->disk.push_back(std::move(op));
  store_fx_.disk.clear();
  for (LoopReport& report : store_fx_.reports) tell_node(std::move(report));
  store_fx_.reports.clear();
  if (std::exchange(summary_due_, false) && vdis_.is_open()) send_summary();
}

bool Worker::carry_stores() {
  if (store_fx_.direct.empty()) return false;
  for (StoreDone& done : store_fx_.direct) replica_->on_done(now_, done, replies_);
  store_fx_.direct.clear();
  for (auto& [to, reply] : replies_)
    if (!router_.forward_reply(to, reply)) on_own_reply(to, std::move(reply));
  replies_.clear();
  return true;
}

void Worker::send_summary() {
  auto summary = std::make_unique<ShardSummary>();
  summary->update = update_;
  summary->applied = state_.applied;
  summary->may_leave = vdis_.stopping() && vdis_.may_leave();
  summary->handovers = vdis_.gateway().handovers();
  summary->counts = vdis_.counts();
  summary->clients = vdis_.clients();
  if (options_.cache_bytes > 0) summary->cache_hits = vdis_.gateway().cache_hits();
  summary->traffic = vdis_.counters().take_changes();
  tell_node(std::move(summary));
}

// --- Time and drives

void Worker::tick(Time now, Effects& effects) {
  begin(now, effects);
  stores_.tick(now, store_fx_);
  if (vdis_.is_open()) vdis_.tick();
  if (now >= housekeeping_at_) {
    housekeeping_at_ = now + VdiShard::housekeeping_interval;
    vdis_.tick_fronts(effects);
    vdis_.latency.tick(now, router_.self, state_, vdis_.serving());
    vdis_.work_in_background();
    Places::find_overdue(now, streams_, in_handshake_, effects.close);
    links_.drop_stuck(now, effects);
    if (DirectReport report = replica_->take_report(); report.requests > 0) tell_node(std::move(report));
    reported_.clear();
    summary_due_ = true;
  }
  settle();
}

Time Worker::next_deadline() const {
  const Time next = std::min(stores_.next_deadline(), housekeeping_at_);
  return vdis_.is_open() ? std::min(next, vdis_.next_deadline()) : next;
}

void Worker::on_disk(Time now, std::span<DiskDone> results, Effects& effects) {
  begin(now, effects);
  for (DiskDone& done : results)
    if (done.tag >> 56 == CacheFile::disk_tag >> 56)
      vdis_.on_cache_disk(std::move(done));
    else
      stores_.on_disk(now, std::move(done), store_fx_);
  settle();
}

// --- Streams

void Worker::on_secured(Time now, StreamId stream, const access::Principal& who, Effects& effects) {
  begin(now, effects);
  if (StreamHandler* handler = streams_.find(stream)) handler->on_secured(now, stream, who, effects);
  settle();
}

std::span<std::byte> Worker::receive_buffer(StreamId stream) {
  StreamHandler* handler = streams_.find(stream);
  return handler ? handler->receive_buffer(stream) : std::span<std::byte>{};
}

bool Worker::on_received(Time now, StreamId stream, std::size_t bytes, Effects& effects) {
  StreamHandler* handler = streams_.find(stream);
  if (!handler) return false;
  const bool served = vdis_.serving();
  begin(now, effects);
  if (!handler->on_received(now, stream, bytes, effects) && vdis_.serving() == served) return false;
  settle();
  return true;
}

OutQueue* Worker::output(StreamId stream) {
  StreamHandler* handler = streams_.find(stream);
  return handler ? handler->output(stream) : nullptr;
}

bool Worker::on_drained(Time now, StreamId stream, Effects& effects) {
  if (streams_.find(stream) != &vdis_.nbd) return false;
  begin(now, effects);
  vdis_.nbd.on_drained(now, stream, effects);
  settle();
  return true;
}

void Worker::on_closed(Time now, StreamId stream, Effects& effects, bool) {
  StreamHandler* handler = streams_.find(stream);
  if (!handler) return;
  begin(now, effects);
  handler->on_closed(now, stream, effects);
  on_moved_away(stream);
  if (handler != &vdis_.guests) tell_node(shard_message::Closed{stream});
  summary_due_ = true;
  settle();
}

void Worker::on_moved_away(StreamId stream) {
  streams_.erase(stream);
  origins_.erase(stream);
}

void Worker::on_hung_up(Time now, StreamId stream, std::vector<std::byte> rest, Effects& effects) {
  if (streams_.find(stream) != &vdis_.nbd) return;
  begin(now, effects);
  vdis_.nbd.on_hung_up(now, stream, std::move(rest), effects);
  settle();
}

void Worker::close_plain_clients() {
  for (const auto& [stream, origin] : origins_)
    if (vdis_.nbd.principal_of(stream).role == access::Role::unknown) fx_->close.push_back(stream);
}

// Shard 0 numbers all other streams, from 1 up.
StreamId Worker::on_guest(Time now, const std::string& socket, vhost::Link& link, Effects& effects) {
  begin(now, effects);
  const StreamId stream = 1U << 31 | (++guests_ * max_shards + router_.map.here());
  const bool accepted = !streams_.find(stream) && vdis_.guests.accept(now, stream, socket, link, effects);
  if (accepted) streams_.adopt(stream, vdis_.guests);
  summary_due_ = true;
  settle();
  return accepted ? stream : 0;
}

void Worker::poll_guests(Time now, Effects& effects) {
  begin(now, effects);
  vdis_.guests.poll(now, effects);
  settle();
}

}  // namespace sd
