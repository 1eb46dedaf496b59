#include "runtime/services/nfs/session.hpp"

#include <algorithm>

namespace sd::nfs {

using services::CatalogId, services::Yield;

namespace {
constexpr std::size_t max_lane_calls = 64;
constexpr std::size_t max_queued_replies = 16u << 20;  // bytes, of one connection
// Of all connections. Beyond the first two, each connection has one call or reply at a time.
constexpr std::size_t max_calls = 1024, max_bytes = 256u << 20, max_upstreams = 8192;
constexpr Time shared_lane_timeout = seconds(1);
}  // namespace

bool Session::Shared::is_overloaded() const { return calls >= max_calls || bytes > max_bytes; }

Session::Session(Shared& shared, services::Connection& connection, const Endpoint& from)
    : shared_(shared),
      thread_(shared.thread),
      connection_(connection),
      client_(from),
      records_(connection.stream, thread_.pool(), max_record, connection.buffered()),
      fiber_ended_(thread_.io()) {
  records_.count_queued_in(shared.bytes);
}

void Session::run(const Yield& yield) {
  services::AsioFiber fiber(yield);
  start([this](const Yield& own) { records_.write_until_closed(own); });
  while (const auto record = records_.receive(yield)) {
    if (!is_open() || !take(*record, yield)) break;
    connection_.touch();
    records_.wait_until_queued_at_most(shared_.is_overloaded() ? 0 : max_queued_replies, fiber);
  }
  close();
  while (fibers_ > 0) wait_for_a_fiber(yield);
}

// False: close the connection.
bool Session::take(const Slice& record, const Yield& yield) {
  const auto reply = [this](const std::string& bytes) {
    records_.send(bytes);
    return true;
  };
  ParsedCall parsed = parse_call(record.bytes());
  if (!parsed.call) return !parsed.rejection.empty() && is_permitted() && reply(parsed.rejection);
  Message message{std::move(*parsed.call), record};
  if (message.call.program == relay_program) {
    auto relay = decode_relay_record(message);
    // Calls in flight would run under the claimed address.
    if (!relay || relayed() || calls_ > 0) return false;
    client_ = relay->client;
    record_secret_ = std::move(relay->secret);
    return is_permitted();
  }
  if (!is_permitted()) return false;
  if (relayed() && !relayed_catalog_) {
    relayed_catalog_ = message.arguments().u32();
    if (relayed_catalog_ >= services::max_catalogs) return false;
  }
  Triage where = triage(message);
  if (!where.reply.empty()) return reply(where.reply);
  if (relayed()) where.catalog = relayed_catalog_;
  Lane& lane = lanes_[where.catalog.value_or(services::max_catalogs)];
  const auto procedure = static_cast<Procedure>(message.call.procedure);
  const bool changes = message.call.program == nfs_program && (procedure == Procedure::write || is_change(procedure));
  if (changes && connection_.stream.is_abandoned()) return false;
  if (!wait_for_slot(lane, yield))
    return message.call.program == nfs_program && reply(refusal(message.call, Error::jukebox));
  start_call(std::move(message), where.catalog, lane);
  return true;
}

bool Session::is_permitted() {
  const std::string& secret = relayed() ? connection_.origin.secret : record_secret_;
  if (secret.empty()) return !connection_.relay_port;
  if (!thread_.holds(secret)) return false;
  const Level level = thread_.host().level();
  const bool may_be_old_node = !relayed() && level >= first_level && level < services::services_level;
  if (connection_.keyed || may_be_old_node || thread_.tls_policy().plain_nodes) return true;
  thread_.on_refused(connection_.origin.peer, "it relayed calls without TLS");
  return false;
}

// Nothing is read from the connection meanwhile. So if it carries calls for other catalogs too, a lane that has stalled
// soon rejects further calls, which the client retries later.
bool Session::wait_for_slot(const Lane& lane, const Yield& yield) {
  const Time began = thread_.now();
  while (lane.in_flight >= max_lane_calls || (calls_ > 0 && shared_.is_overloaded())) {
    const bool has_others = std::any_of(lanes_.begin(), lanes_.end() - 1,
                                        [&](const Lane& other) { return &other != &lane && other.progress_at != 0; });
    const Time timeout = has_others ? shared_lane_timeout : services::takeover_timeout;
    if (!is_open() || thread_.now() > (lane.in_flight > 0 ? lane.progress_at : began) + timeout) return false;
    wait_for_a_fiber(yield);
  }
  return true;
}

void Session::start_call(Message message, std::optional<CatalogId> catalog, Lane& lane) {
  ++calls_;
  ++lane.in_flight;
  lane.progress_at = thread_.now();
  ++shared_.calls;
  shared_.bytes += message.record.size();
  connection_.idle = false;
  start([this, catalog, &lane, own = std::move(message)](const Yield& yield) {
    services::AsioFiber fiber(yield);
    const Time began = thread_.now();
    const bool is_from_client = !relayed() && record_secret_.empty();
    if (is_from_client) {
      if (!std::exchange(announced_, true)) shared_.discovery.on_client(client_);
      // Linux sends FSINFO while it mounts, after it has registered its own lock manager.
      if (own.is(Procedure::fsinfo)) shared_.discovery.refresh(fiber);
    }
    const auto reply = shared_.router.answer(fiber, *this, own, catalog);
    if (is_from_client) count_call(shared_.meter, own, reply, thread_.now() - began);
    reply ? records_.send(reply->head, reply->data) : close();
    --shared_.calls;
    shared_.bytes -= own.record.size();
    --lane.in_flight;
    connection_.idle = --calls_ == 0;
  });
}

bool Session::connect(Fiber& fiber, CatalogId catalog, const services::Holder& holder) {
  if (!upstreams_.contains(holder.secret)) {
    if (shared_.upstreams >= max_upstreams) return false;
    ++shared_.upstreams;
    const auto made = upstreams_[holder.secret] = std::make_shared<Upstream>(thread_, catalog);
    start([this, holder, made](const Yield& yield) {
      if (made->run(holder, client_, yield)) close();
      upstreams_.erase(holder.secret);
      --shared_.upstreams;
    });
  }
  return std::shared_ptr(upstreams_.at(holder.secret))->wait_until_open(fiber);
}

std::optional<Slice> Session::forward(Fiber& fiber, const services::Holder& holder, const Message& message) {
  return std::shared_ptr(upstreams_.at(holder.secret))->call(fiber, message);
}

void Session::start(std::move_only_function<void(const Yield&)> body) {
  ++fibers_;
  services::start_fiber(thread_.io(), [this, work = std::move(body)](const Yield& yield) mutable {
    work(yield);
    --fibers_;
    fiber_ended_.cancel();
  });
}

// Returns when a fiber ends, or after a short time.
void Session::wait_for_a_fiber(const Yield& yield) {
  boost::system::error_code ignored;
  fiber_ended_.expires_after(std::chrono::milliseconds(200));
  fiber_ended_.async_wait(yield[ignored]);
}

void Session::close() {
  records_.close();
  for (const auto& [secret, upstream] : upstreams_) upstream->close();
}

}  // namespace sd::nfs
