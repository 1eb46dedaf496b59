#include "runtime/services/relay/stream.hpp"

#include <boost/asio/write.hpp>

namespace sd::http {

namespace asio = boost::asio;
using State = secure::Channel::State;

namespace {
struct Counted {
  explicit Counted(unsigned& counter) : count(++counter) {}
  ~Counted() { --count; }
  unsigned& count;
};

tcp_info tcp_info_of(int socket) {
  tcp_info info{};
  socklen_t size = sizeof info;
  ::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size);
  return info;
}
}  // namespace

Time Stream::age() { return milliseconds(tcp_info_of(socket_.native_handle()).tcpi_last_data_sent); }

bool Stream::is_abandoned() {
  const tcp_info info = tcp_info_of(socket_.native_handle());
  return !is_open() || (info.tcpi_state != TCP_ESTABLISHED && milliseconds(info.tcpi_last_data_recv) >= seconds(1));
}

void Stream::abort() {
  boost::system::error_code ignored;
  socket_.set_option(asio::socket_base::linger(true, 0), ignored);
  close();
}

void Stream::set_options() {
  const auto set = [this](int level, int name, int value) {
    ::setsockopt(socket_.native_handle(), level, name, &value, sizeof value);
  };
  set(IPPROTO_TCP, TCP_NODELAY, 1);
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
  set(IPPROTO_TCP, TCP_KEEPIDLE, 30);
  set(IPPROTO_TCP, TCP_KEEPINTVL, 10);
  set(IPPROTO_TCP, TCP_KEEPCNT, 3);
}

bool Stream::is_quiet() {
  char byte = 0;
  return is_open() && ::recv(socket_.native_handle(), &byte, 1, MSG_PEEK | MSG_DONTWAIT) < 0 && errno == EAGAIN;
}

bool Stream::connect(const asio::ip::tcp::endpoint& to, const Yield& yield) {
  boost::system::error_code error;
  socket_.async_connect(to, yield[error]);
  if (!error) set_options();
  return !error;
}

std::optional<char> Stream::peek(const Yield& yield) {
  char byte = 0;
  boost::system::error_code error;
  socket_.async_receive(asio::buffer(&byte, 1), asio::socket_base::message_peek, yield[error]);
  return error ? std::nullopt : std::optional(byte);
}

bool Stream::secure(std::shared_ptr<const secure::Keys> keys, secure::Channel::Side side, const Yield& yield) {
  channel_.emplace(std::move(keys), side, pool_);
  for (;;) {
    const State state = channel_->advance();
    if (!send_ciphertext(yield)) return false;
    if (state != State::shaking) return state == State::open;
    if (!receive_ciphertext(yield)) return false;
  }
}

std::size_t Stream::read(std::span<std::byte> to, const Yield& yield) {
  const Counted waiting(waiting_);
  boost::system::error_code error;
  if (!channel_) return socket_.async_read_some(asio::buffer(to.data(), to.size()), yield[error]);
  for (;;) {
    if (const std::size_t n = channel_->read(to); n > 0) return n;
    if (channel_->state() != State::open || !receive_ciphertext(yield)) return 0;
  }
}

bool Stream::write(std::span<const asio::const_buffer> pieces, const Yield& yield) {
  const Counted waiting(waiting_);
  if (!channel_) {
    boost::system::error_code error;
    const auto next = [this](const boost::system::error_code& failure, std::size_t sent) {
      return may_write() ? asio::transfer_all()(failure, sent) : 0;
    };
    return asio::async_write(socket_, pieces, next, yield[error]) == asio::buffer_size(pieces) && !error;
  }
  for (asio::const_buffer piece : pieces)
    while (piece.size() > 0) {
      const std::size_t n = channel_->write({static_cast<const std::byte*>(piece.data()), piece.size()});
      piece += n;
      if (n == 0 && (channel_->state() != State::open || !send_ciphertext(yield))) return false;
    }
  return send_ciphertext(yield);
}

void Stream::end(const Yield& yield) {
  if (channel_) {
    channel_->say_goodbye();
    send_ciphertext(yield);
  }
  boost::system::error_code ignored;
  socket_.shutdown(asio::socket_base::shutdown_both, ignored);
  close();
}

void Stream::close() {
  boost::system::error_code ignored;
  socket_.close(ignored);
}

bool Stream::receive_ciphertext(const Yield& yield) {
  boost::system::error_code error;
  const auto room = channel_->receive_buffer();
  channel_->received(socket_.async_read_some(asio::buffer(room.data(), room.size()), yield[error]));
  return !error;
}

bool Stream::send_ciphertext(const Yield& yield) {
  boost::system::error_code error;
  for (auto bytes = channel_->output(); !bytes.empty() && !error; bytes = channel_->output()) {
    if (!may_write()) return false;
    channel_->sent(socket_.async_write_some(asio::buffer(bytes.data(), bytes.size()), yield[error]));
  }
  return !error;
}

}  // namespace sd::http
