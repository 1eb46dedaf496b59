#include "runtime/mirror/link.hpp"

#include <chrono>
#include <future>
#include <thread>
#include <utility>

#include "core/base/codec.hpp"
#include "core/compat/frames.hpp"
#include "runtime/net/address.hpp"

namespace sd::mirror {

namespace asio = boost::asio;

Link::Link(asio::io_context& io, BufferPool& pool, Settings settings)
    : io_(io), pool_(pool), settings_(std::move(settings)), connecting_(io), wake_(io) {}

void Link::start() {
  services::start_fiber(io_, [this, self = shared_from_this()](const Yield& yield) {
    const auto connected = connect(yield);
    if (connected) services::start_fiber(io_, [self](const Yield& writer) { self->write_requests(writer); });
    const std::string reason = connected ? read_replies(yield) : connected.error();
    if (closed_) return;
    close();
    settings_.on_failure(reason);
  });
}

void Link::send(std::string frame) {
  ++requests_;
  unsent_.push_back(std::move(frame));
  wake_.cancel();
}

void Link::close() {
  closed_ = true;
  boost::system::error_code ignored;
  connecting_.close(ignored);
  if (stream_) stream_->close();
  wake_.cancel();
}

bool Link::should_renew() const {
  return requests_ == replies_ && settings_.keys && *settings_.keys && (*settings_.keys)->files_changed();
}

// Nothing interrupts the system's resolver, so it runs on a thread that shutdown does not wait for.
std::expected<Endpoint, std::string> Link::resolve(const Yield& yield) {
  std::packaged_task<std::expected<Endpoint, std::string>()> lookup(
      [address = settings_.address] { return runtime::parse_address(address, 7000); });
  auto result = lookup.get_future();
  std::thread(std::move(lookup)).detach();
  while (!closed_) {
    if (result.wait_for(std::chrono::seconds(0)) == std::future_status::ready) return result.get();
    boost::system::error_code ignored;
    wake_.expires_after(std::chrono::milliseconds(5));
    wake_.async_wait(yield[ignored]);
  }
  return std::unexpected("closed");
}

std::expected<void, std::string> Link::connect(const Yield& yield) {
  if (!settings_.keys) return std::unexpected(settings_.keys.error());
  const auto to = resolve(yield);
  if (!to) return std::unexpected(to.error());
  boost::system::error_code error;
  const auto address = asio::ip::make_address(address_text(*to), error);
  if (!error) connecting_.async_connect({address, to->port}, yield[error]);
  if (error || closed_) return std::unexpected("cannot connect: " + error.message());
  stream_ = std::make_unique<http::Stream>(std::move(connecting_), pool_);
  stream_->set_options();
  if (*settings_.keys && !stream_->secure(*settings_.keys, secure::Channel::Side::client, yield))
    return std::unexpected(end_reason());
  return {};
}

// Only the reader reports a failure, because it also receives the peer's TLS alert.
void Link::write_requests(const Yield& yield) {
  while (!closed_) {
    if (unsent_.empty()) {
      boost::system::error_code ignored;
      wake_.expires_at(asio::steady_timer::time_point::max());
      wake_.async_wait(yield[ignored]);
      continue;
    }
    if (!stream_->write(asio::buffer(unsent_.front()), yield)) return;
    unsent_.pop_front();
  }
}

bool Link::read_exactly(std::string& to, std::size_t size, const Yield& yield) {
  to.resize(size);
  for (auto rest = std::as_writable_bytes(std::span(to)); !rest.empty();) {
    const std::size_t got = stream_->read(rest, yield);
    if (got == 0) return false;
    rest = rest.subspan(got);
  }
  return !closed_;
}

std::string Link::read_replies(const Yield& yield) {
  constexpr const char* invalid = "invalid reply; use the client port of a sheep, which is 7000 by default";
  std::string head, body;
  while (read_exactly(head, sizeof(std::uint32_t), yield)) {
    const std::uint32_t size = BigEndianReader(std::string_view(head)).u32();
    if (size > settings_.max_reply_bytes) return invalid;
    if (!read_exactly(body, size, yield)) break;
    auto reply = client::decode_response(body);
    if (!reply || ++replies_ > requests_) return invalid;
    settings_.on_reply(std::move(*reply));
  }
  return end_reason();
}

std::string Link::end_reason() const {
  const secure::Channel* channel = stream_->channel();
  if (channel && channel->state() == secure::Channel::State::failed) return "TLS failed: " + channel->reason();
  if (channel && channel->state() == secure::Channel::State::shaking)
    return "the connection was closed during the TLS handshake; is that the client port of a sheep with keys?";
  return "the connection was closed";
}

}  // namespace sd::mirror
