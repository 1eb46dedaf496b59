#include "runtime/services/nfs/upstream.hpp"

namespace sd::nfs {

namespace {
constexpr std::chrono::seconds acceptance_timeout{3}, relayed_reply_timeout{60};
constexpr std::size_t max_relayed_reply = 8u << 20;  // a list of mounts can be longer than any call
}  // namespace

bool Upstream::run(const services::Holder& holder, const Endpoint& client, const services::Yield& yield) {
  const bool accepted = connect(holder, client, yield) && state_ == State::connecting;
  if (accepted) {
    state_ = State::open;
    changed_.notify_all();
    while (auto reply = records_->receive(yield)) {
      const auto waiting = in_flight_.extract(XdrReader(reply->bytes()).u32());
      if (!waiting) break;
      waiting.mapped()(std::move(reply));
      changed_.notify_all();
    }
  }
  close();
  return accepted;
}

bool Upstream::connect(const services::Holder& holder, const Endpoint& client, const services::Yield& yield) {
  const Level level = thread_.host().level();
  if (level < first_level) return false;  // not known yet
  by_record_ = level < services::services_level;
  services::Relay& relay = *thread_.relay();
  stream_ = by_record_ ? relay.dial(holder, encode_relay_record({client, holder.secret}), yield,
                                    services::Relay::Transport::plain)
                       : relay.dial(holder, http::RelayLine{holder.secret, address_text(client)}.text(), yield);
  if (!stream_) return false;
  records_ = std::make_unique<RecordStream>(*stream_, thread_.pool(), max_relayed_reply);
  services::start_fiber(thread_.io(), [self = shared_from_this()](const services::Yield& own) {
    self->records_->write_until_closed(own);
  });
  std::string first = call_head(0, nfs_program, version_3, 0);
  XdrWriter(first).u32(catalog_);
  const auto timer = close_after(acceptance_timeout);
  records_->send(first);
  return records_->receive(yield).has_value();
}

bool Upstream::wait_until_open(services::Fiber& fiber) {
  while (state_ == State::connecting) changed_.wait(fiber);
  return state_ == State::open;
}

// After `dog upgrade finalize` or `dog cluster secure on`.
bool Upstream::is_outdated() const {
  if (by_record_) return thread_.host().level() >= services::services_level;
  return !stream_->channel() && !thread_.tls_policy().plain_nodes;
}

std::optional<Slice> Upstream::call(services::Fiber& fiber, const Message& message) {
  while (in_flight_.contains(message.call.xid)) changed_.wait(fiber);
  if (state_ != State::open || is_outdated()) return std::nullopt;
  const auto timer = close_after(relayed_reply_timeout);
  records_->send({}, message.record);
  return fiber.wait_for<std::optional<Slice>>([&](auto done) { in_flight_[message.call.xid] = std::move(done); });
}

// Destroying the timer cancels it.
boost::asio::steady_timer Upstream::close_after(std::chrono::seconds timeout) {
  boost::asio::steady_timer timer(thread_.io(), timeout);
  timer.async_wait([self = shared_from_this()](const boost::system::error_code& cancelled) {
    if (!cancelled) self->close();
  });
  return timer;
}

void Upstream::close() {
  state_ = State::closed;
  if (records_) records_->close();
  for (const auto& [xid, done] : std::exchange(in_flight_, {})) done(std::nullopt);
  changed_.notify_all();
}

}  // namespace sd::nfs
