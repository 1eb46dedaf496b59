#include "runtime/services/relay/relay.hpp"

#include <cstring>

#include "core/services/http/relay.hpp"
#include "runtime/net/address.hpp"
#include "runtime/os/clock.hpp"

namespace sd::services {

namespace asio = boost::asio;

namespace {
constexpr std::chrono::milliseconds dial_timeout{2000}, link_check_interval{200};
// After a planned handover, the former holder still replies to the requests that it held back.
constexpr unsigned grace_checks = 5;
}  // namespace

asio::ip::tcp::endpoint tcp_endpoint(const Endpoint& address) {
  sockaddr_storage raw{};
  const socklen_t size = runtime::to_socket_address(address, raw);
  asio::ip::tcp::endpoint endpoint;
  std::memcpy(endpoint.data(), &raw, size);
  return endpoint;
}

Relay::Relay(asio::io_context& io, BufferPool& pool, std::function<TlsPolicy()> policy,
             std::function<bool(std::string_view)> is_current, std::function<Tenure()> tenure)
    : io_(io),
      pool_(pool),
      policy_(std::move(policy)),
      is_current_(std::move(is_current)),
      tenure_(std::move(tenure)),
      timer_(io) {
  watch();
}

std::shared_ptr<Stream> Relay::dial(const Holder& holder, std::string_view greeting, const Yield& yield,
                                    Transport transport) {
  const auto address = runtime::parse_address(holder.address, std::nullopt);
  if (!address || stopped_) return nullptr;
  const TlsPolicy policy = policy_();
  auto stream = std::make_shared<Stream>(asio::ip::tcp::socket(io_), pool_);
  stream->guard_writes([this, dialed_at = runtime::steady_now()] {
    const Tenure tenure = tenure_();
    return tenure.has_lease(runtime::steady_now()) && !tenure.is_obsolete(dialed_at);
  });
  links_.push_back({stream, holder.secret});
  asio::steady_timer timeout(io_, dial_timeout);
  timeout.async_wait([stream](const boost::system::error_code& cancelled) {
    if (!cancelled) stream->close();
  });
  if (!stream->connect(tcp_endpoint(*address), yield)) return nullptr;
  if (transport == Transport::by_policy && !policy.plain_nodes &&
      !(policy.keys && stream->write(asio::buffer(&http::keyed_greeting, 1), yield) &&
        stream->secure(policy.keys, secure::Channel::Side::client, yield)))
    return nullptr;
  return stream->write(asio::buffer(greeting), yield) && timeout.cancel() > 0 ? stream : nullptr;
}

// A stream on which nothing waits may still buffer the end of a reply for a slow client, so it stays open.
void Relay::watch() {
  std::erase_if(links_, [](const Link& link) { return link.stream.expired(); });
  for (Link& link : links_) {
    const auto stream = link.stream.lock();
    if (stream && !stream->may_write()) stream->abort();
    if (stream && (stopped_ || (stream->is_waiting() && !is_current_(link.secret) && ++link.overdue > grace_checks)))
      stream->close();
  }
  if (stopped_) return;
  timer_.expires_after(link_check_interval);
  timer_.async_wait([this](const boost::system::error_code&) { watch(); });
}

void Relay::stop() {
  stopped_ = true;
  timer_.cancel();
}

}  // namespace sd::services
