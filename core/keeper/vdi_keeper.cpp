#include "core/keeper/vdi_keeper.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"

namespace sd::keeper {

namespace {
// A write waits this long for the log to make its node the keeper. After that it is made durable instead.
constexpr Time claim_timeout = milliseconds(100);
constexpr Time held_timeout = seconds(30);  // for clients that do not wait for absent data
// Durable changes also take an entry, for as long as a flush cannot finish.
constexpr std::size_t max_kept_changes = 1U << 16;
}  // namespace

void VdiKeeper::submit(std::uint64_t id, Request& request) {
  follow_log();
  ++requests_;
  used_at_ = context_.now;
  if (const IoRequest& io = request.io; io.is_change()) changes_.push_back({io.offset, io.offset + io.length, id});
  if (!try_start(id, request)) held_.push_back(id);
  if (!is_keeper() || record_.replay_due) serve_term();
}

// False if the request has to wait.
bool VdiKeeper::try_start(std::uint64_t id, Request& request) {
  if (record_.has_lost(request.io.writes_since)) {
    if (std::exchange(told_lost_, record_.lost_through) != record_.lost_through)
      context_.out.log.push_back(
          {LogLine::Level::error, "VDI " + context_.state.find(vid_)->name +
                                      ": unflushed writes may have been lost in a power failure, so their client's "
                                      "requests fail. Restart the guest or map the device again, and check its file "
                                      "system"});
    fail(id, Status::lost_writes);
    return true;
  }
  const bool waits =
      vid_ != 0 && (awaits_replay() || (request.awaits_alarm && record_.alarm_at <= request.started_at) ||
                    (request.io.is_change() && !may_start_change(id, request)));
  if (!waits) {
    start(id, request);
    return true;
  }
  if (request.io.waits || context_.now - request.since < held_timeout) return false;
  fail(id, Status::io_error);
  return true;
}

// Makes the change durable if it cannot be kept.
bool VdiKeeper::may_start_change(std::uint64_t id, Request& request) {
  IoRequest& change = request.io;
  if (record_.may_replay() && !is_keeper() && !SD_BUG(replay_over_newer_write)) return false;
  if (kept_.size() >= max_kept_changes) return false;
  for (const Change& earlier : changes_) {
    if (earlier.id == id) break;
    if (change.overlaps(earlier.begin, earlier.end)) return false;
  }
  if (change.fua || may_keep(change)) return true;
  if (record_.since == 0 && !durable_ && !context_.stopping && context_.now >= shared_until_) {
    claim_ = record_.changed_at;
    if (context_.now - request.since < claim_timeout) return false;
  }
  change.fua = true;
  return true;
}

bool VdiKeeper::may_keep(const IoRequest& change) const {
  if (!is_keeper() || record_.recalled || is_asking(release_) || durable_ || context_.stopping) return false;
  const std::size_t cost = KeptWrites::cost_of(change), limit = context_.limits.bytes;
  return accounted_ + cost <= limit / 2 && context_.bytes + cost <= limit;
}

void VdiKeeper::start(std::uint64_t id, Request& request) {
  request.started = true;
  request.awaits_alarm = false;
  request.started_at = context_.state.applied;
  request.mark = kept_.mark();
  if (request.io.is_change() && request.purpose == Request::Purpose::client) {
    request.io.keeper = is_keeper() ? record_.since : 0;
    ++started_changes_;
    started_bytes_ += KeptWrites::cost_of(request.io);
    account();
  }
  context_.host.send(id, IoRequest(request.io));
}

void VdiKeeper::start_held() {
  std::erase_if(held_, [&](std::uint64_t id) { return try_start(id, *context_.requests.find(id)); });
}

// Of a request that has not started.
void VdiKeeper::fail(std::uint64_t id, Status status) {
  const Request& request = *context_.requests.find(id);
  if (request.io.is_change()) forget_change(id);
  context_.out.done.push_back({request.ticket, status, {}});
  context_.requests.erase(id);
  --requests_;
}

void VdiKeeper::abandon_held(std::uint64_t id) {
  std::erase(held_, id);
  fail(id, Status::unavailable);
}

void VdiKeeper::forget_change(std::uint64_t id) { changes_.erase(std::ranges::find(changes_, id, &Change::id)); }

bool VdiKeeper::on_done(std::uint64_t id, Request& request, IoDone& done) {
  follow_log();
  const bool outdated = !request.io.is_change() && !SD_BUG(flush_ignores_alarm) &&
                        (done.status == Status::behind || record_.alarm_at > request.started_at);
  if (outdated) done.status = request.abandoned ? Status::unavailable : Status::behind;
  if (done.status == Status::ok && request.io.kind == IoRequest::Kind::flush) drop_kept(request.mark);
  bool replies = false;
  if (request.purpose != Request::Purpose::client) {
    on_own_done(request, done);
    context_.requests.erase(id);
    --requests_;
  } else if (outdated && !request.abandoned) {
    request.started = false;
    request.awaits_alarm = true;
    held_.push_back(id);
  } else {
    if (request.io.is_change()) on_changed(id, request, done.status);
    --requests_;
    replies = true;
  }
  advance();
  return replies;
}

void VdiKeeper::on_changed(std::uint64_t id, Request& request, Status status) {
  forget_change(id);
  --started_changes_;
  started_bytes_ -= KeptWrites::cost_of(request.io);
  changed_at_ = context_.now;
  if (status == Status::ok && is_keeper() && request.io.keeper == record_.since) kept_.add(context_.now, request.io);
  if (status != Status::ok) kept_.add_failed(context_.now, request.io);
  account();
}

void VdiKeeper::drop_kept(std::uint64_t mark) {
  kept_.drop(mark);
  account();
}

void VdiKeeper::account() {
  const std::size_t bytes = kept_.bytes() + started_bytes_;
  context_.keeping = context_.keeping + (bytes > 0) - (accounted_ > 0);
  context_.bytes = context_.bytes + bytes - std::exchange(accounted_, bytes);
}

void VdiKeeper::advance() {
  follow_log();
  if (replay_ || record_.replay_due) replay();
  if (!held_.empty()) start_held();
  serve_term();
}

std::string_view VdiKeeper::check_state() const {
  if (!kept_.empty() && !is_keeper()) return "only the keeper keeps writes";
  if (started_changes_ > changes_.size() || held_.size() > requests_) return "a keeper's requests are counted";
  return {};
}

}  // namespace sd::keeper
