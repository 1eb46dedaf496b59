#include "core/nbd/reconnecting_client.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/limits.hpp"

namespace sd::nbd {

namespace {

constexpr Time dial_limit = seconds(3);
constexpr Time greeting_limit = seconds(3);      // a process that is stopped still has its connections accepted
constexpr Time negotiation_limit = seconds(20);  // a gateway may look for 15 s for a disk
// A gateway that says nothing for so long, though it was asked, is left for another. The limit doubles each time until
// something is answered, since what takes long would otherwise never end.
constexpr Time first_silence_limit = seconds(10);
constexpr Time longest_silence_limit = seconds(160);
constexpr Time shortest_pause = milliseconds(50), longest_pause = seconds(1);

bool changes(const DiskRequest& request) {
  return request.command == Command::write || request.command == Command::trim ||
         request.command == Command::write_zeroes;
}

bool conflict(const DiskRequest& a, const DiskRequest& b) {
  return (changes(a) || changes(b)) && a.offset < b.offset + b.length && b.offset < a.offset + a.length;
}

}  // namespace

ReconnectingClient::ReconnectingClient(const ReconnectingOptions& options, BufferPool& pool)
    : options_(options), pool_(pool), identity_(options.identity), silence_limit_(first_silence_limit) {
  SD_ASSERT(options.gateways > 0, "a disk is reached through some gateway");
}

void ReconnectingClient::open(Time now, ReconnectingEffects& fx) {
  SD_ASSERT(state_ == State::idle, "a disk is opened once");
  opening_ = true;
  answered_at_ = now;
  dial(now, fx);
}

void ReconnectingClient::dial(Time now, ReconnectingEffects& fx) {
  state_ = State::dialing;
  deadline_ = now + dial_limit;
  fx.dial = gateway_;
}

void ReconnectingClient::on_connected(Time now, bool connected, const std::string& problem, ReconnectingEffects& fx) {
  if (state_ != State::dialing) return;
  if (!connected) return leave(now, problem, fx);
  state_ = State::negotiating;
  deadline_ = now + greeting_limit;
  heard_ = false;
  client_.emplace(
      ClientOptions{.export_name = options_.export_name,
                    .block_size = false,  // so that any byte may be written on its own
                    .max_in_flight_requests = options_.max_in_flight_requests,
                    .identity = true,
                    .keepalives = true,
                    .position = true,
                    .resume = flushed_changes_ < answered_changes_ ? std::optional(served_.position) : std::nullopt},
      pool_);
}

std::span<std::byte> ReconnectingClient::receive_buffer() {
  return takes_input() ? client_->receive_buffer() : std::span<std::byte>();
}

void ReconnectingClient::on_received(Time now, std::size_t n, ReconnectingEffects& fx) {
  if (!takes_input()) return;
  moved_at_ = now;
  if (state_ == State::negotiating && !std::exchange(heard_, true)) deadline_ = now + negotiation_limit;
  client_->on_received(n, client_effects_);
  carry_on(now, fx);
}

void ReconnectingClient::on_stream_end(Time now, const std::string& problem, ReconnectingEffects& fx) {
  if (takes_input()) leave(now, problem, fx);
}

void ReconnectingClient::on_sent(Time now, std::size_t n) {
  if (!client_) return;
  moved_at_ = now;
  client_->on_sent(n);
}

// Does what the connection's client asked for.
void ReconnectingClient::carry_on(Time now, ReconnectingEffects& fx) {
  ClientEffects& done = client_effects_;
  if (done.ready) {
    if (identity_ == 0) identity_ = done.ready->identity;
    if (done.ready->identity != 0 && done.ready->identity != identity_) {
      problem_ = "the name now belongs to another VDI";
      return end(Status::not_found, fx);
    }
    served_ = *done.ready;
    state_ = State::serving;
    deadline_ = never;
    if (std::exchange(opening_, false)) {
      fx.opened = true;
      answered_at_ = now;
    }
  }
  if (done.keepalive) answered_at_ = now;
  bool leaves = false;
  for (Completion& completion : done.completions) {
    // A node that stops says so to each request; others go on.
    if (completion.status == Status::shutting_down) leaves = true;
    if (completion.status != Status::shutting_down && completion.status != Status::unavailable)
      finish(now, std::move(completion), fx);
  }
  const auto failed = std::exchange(done.failed, std::nullopt);
  const bool gone = done.no_such_export;
  done.clear();
  if (gone) {
    problem_ = *failed;
    return end(Status::not_found, fx);
  }
  if (failed) return leave(now, *failed, fx);
  if (leaves) return leave(now, "the node is shutting down", fx);
  send_ready(now);
}

void ReconnectingClient::finish(Time now, Completion&& done, ReconnectingEffects& fx) {
  const auto at = std::ranges::find(sent_, done.handle, &Sent::handle);
  SD_ASSERT(at != sent_.end(), "a connection answers what it was asked");
  const std::uint64_t id = at->id;
  sent_.erase(at);
  const Entry entry = *entries_.take(id);
  answered_at_ = now;
  failures_ = 0;
  silence_limit_ = first_silence_limit;
  each_conflict(entry, [&](std::uint64_t other, Entry& waiting) {
    if (waiting.number > entry.number && --waiting.blockers == 0) ready_.push_back(other);
  });
  if (changes(entry.request)) --changes_;
  if (changes(entry.request) && done.status == Status::ok) ++answered_changes_;
  if (entry.request.command == Command::flush && done.status == Status::ok)
    flushed_changes_ = std::max(flushed_changes_, entry.covers);
  fx.answers.push_back({.tag = entry.request.tag,
                        .status = done.status,
                        .data = std::move(done.data),
                        .extents = std::move(done.extents)});
}

template <typename F>
void ReconnectingClient::each_conflict(const Entry& entry, F&& f) {
  if (changes_ == 0) return;
  entries_.each([&](std::uint64_t id, Entry& other) {
    if (conflict(entry.request, other.request)) f(id, other);
  });
}

void ReconnectingClient::submit(Time now, DiskRequest request, ReconnectingEffects& fx) {
  SD_ASSERT(state_ != State::idle, "a disk is used after it was opened");
  Entry entry{.request = std::move(request), .number = ++count_, .covers = answered_changes_};
  const bool has_payload = entry.request.command == Command::read || entry.request.command == Command::write;
  const Status refused = state_ == State::ended                                          ? Status::unavailable
                         : has_payload && entry.request.length > limits::max_nbd_payload ? Status::invalid
                                                                                         : Status::ok;
  if (refused != Status::ok) {
    fx.answers.push_back({.tag = entry.request.tag, .status = refused});
    return;
  }
  if (!asked()) answered_at_ = now;
  if (changes(entry.request)) ++changes_;
  each_conflict(entry, [&](std::uint64_t, const Entry&) { ++entry.blockers; });
  const bool free = entry.blockers == 0;
  const std::uint64_t id = entries_.insert(std::move(entry));
  if (free) {
    ready_.push_back(id);
    send_ready(now);
  }
}

void ReconnectingClient::send_ready(Time now) {
  if (state_ != State::serving) return;
  while (!ready_.empty() && client_->can_submit()) {
    const std::uint64_t id = ready_.front();
    ready_.pop_front();
    const DiskRequest& request = entries_.find(id)->request;
    if (sent_.empty()) moved_at_ = now;
    const std::uint64_t handle = request.command == Command::write
                                     ? client_->write(request.offset, request.data, request.flags)
                                     : client_->submit(request.command, request.offset, request.length, request.flags);
    sent_.push_back({handle, id});
  }
}

// What was sent and not answered comes first on the next connection, in the same order.
void ReconnectingClient::take_back() {
  for (auto at = sent_.rbegin(); at != sent_.rend(); ++at) ready_.push_front(at->id);
  sent_.clear();
}

// Goes on with the next gateway: at once, until each has failed since something was last answered; then after a pause.
void ReconnectingClient::leave(Time now, const std::string& problem, ReconnectingEffects& fx) {
  const bool served = state_ == State::serving;
  problem_ = problem;
  if (served && !options_.reconnect) return end(Status::unavailable, fx);
  take_back();
  client_.reset();
  client_effects_.clear();
  fx.close = true;
  gateway_ = (gateway_ + 1) % options_.gateways;
  if (++failures_ <= options_.gateways) return dial(now, fx);
  const std::size_t doublings = std::min<std::size_t>(failures_ - options_.gateways - 1, 10);
  state_ = State::pausing;
  deadline_ = now + std::min(shortest_pause << doublings, longest_pause);
}

void ReconnectingClient::fail_all(Status status, ReconnectingEffects& fx) {
  entries_.each([&](std::uint64_t id, const Entry& entry) {
    fx.answers.push_back({.tag = entry.request.tag, .status = status});
    entries_.erase(id);
  });
  ready_.clear();
  sent_.clear();
  changes_ = 0;
}

void ReconnectingClient::end(Status status, ReconnectingEffects& fx) {
  if (std::exchange(opening_, false)) fx.not_opened = status;
  fail_all(status == Status::not_found ? status : Status::unavailable, fx);
  client_.reset();
  client_effects_.clear();
  fx.close = true;
  fx.dial.reset();
  state_ = State::ended;
  deadline_ = never;
}

void ReconnectingClient::close(ReconnectingEffects& fx) {
  if (state_ == State::ended) return;
  problem_ = "the VDI was closed";
  if (state_ != State::serving) return end(Status::unavailable, fx);
  fail_all(Status::unavailable, fx);
  client_->disconnect();
  fx.close = true;
  state_ = State::ended;
}

Time ReconnectingClient::next_deadline() const {
  if (state_ == State::idle || state_ == State::ended) return never;
  Time next = deadline_;
  if (asked()) next = std::min(next, answered_at_ + options_.patience);
  if (state_ == State::serving && !sent_.empty()) next = std::min(next, moved_at_ + silence_limit_);
  return next;
}

void ReconnectingClient::tick(Time now, ReconnectingEffects& fx) {
  if (state_ == State::idle || state_ == State::ended) return;
  if (asked() && now >= answered_at_ + options_.patience) {
    if (opening_) return end(Status::unavailable, fx);
    const bool unanswered = !sent_.empty();
    fail_all(Status::unavailable, fx);
    // What is under way there must not be carried out after it was said to have failed.
    if (unanswered) return leave(now, "no reply was received", fx);
  }
  if (state_ == State::serving) {
    if (sent_.empty() || now < moved_at_ + silence_limit_) return;
    silence_limit_ = std::min(2 * silence_limit_, longest_silence_limit);
    return leave(now, "the gateway does not reply", fx);
  }
  if (now < deadline_) return;
  if (state_ == State::pausing)
    dial(now, fx);
  else
    leave(now, "the gateway does not reply", fx);
}

void ReconnectingClient::check_invariants() const {
  SD_ASSERT(sent_.empty() || state_ == State::serving, "requests are under way only while the disk is served");
  std::size_t free = 0, changing = 0;
  entries_.each([&](std::uint64_t, const Entry& entry) {
    free += entry.blockers == 0;
    changing += changes(entry.request);
  });
  SD_ASSERT(free == sent_.size() + ready_.size(), "what waits for no other request is sent, or ready to be");
  SD_ASSERT(changing == changes_, "the requests that change the disk are counted");
}

}  // namespace sd::nbd
