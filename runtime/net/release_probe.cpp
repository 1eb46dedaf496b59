#include "runtime/net/release_probe.hpp"

#include <boost/asio.hpp>
#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "core/api/protocol.hpp"
#include "core/compat/frames.hpp"
#include "runtime/net/address.hpp"

namespace sd::runtime {

namespace {

class ReleaseProbe : public std::enable_shared_from_this<ReleaseProbe> {
 public:
  ReleaseProbe(boost::asio::io_context& io, std::function<void(bool)> done)
      : socket_(io), timer_(io), done_(std::move(done)) {}

  void start(const Endpoint& to) {
    timer_.expires_after(std::chrono::seconds(2));
    timer_.async_wait([self = shared_from_this()](ErrorCode) { self->finish(false); });
    sockaddr_storage address{};
    const socklen_t size = to_socket_address(to, address);
    socket_.async_connect({&address, size, IPPROTO_TCP}, then(&ReleaseProbe::send));
  }

 private:
  using ErrorCode = boost::system::error_code;
  // A rejection, up to its text: frame length, header, result variant and error number.
  static constexpr std::size_t length_size = 4, rejection_size = client::header_size + 4 + 4;

  // A completion handler that continues with `step`, or ends the probe after an error.
  struct Continuation {
    std::shared_ptr<ReleaseProbe> probe;
    void (ReleaseProbe::*step)();
    void operator()(ErrorCode error, std::size_t /*bytes*/ = 0) const {
      error ? probe->finish(false) : ((*probe).*step)();
    }
  };
  Continuation then(void (ReleaseProbe::*step)()) { return {shared_from_this(), step}; }

  void send() {
    buffer_ = client::frame(client::encode_request({}, client::UpgradeStatus{}));
    boost::asio::async_write(socket_, boost::asio::buffer(buffer_), then(&ReleaseProbe::receive));
  }

  void receive() {
    buffer_.resize(length_size + rejection_size);
    boost::asio::async_read(socket_, boost::asio::buffer(buffer_), then(&ReleaseProbe::compare));
  }

  void compare() {
    const std::string rejection =
        client::encode_response({client::own_version, 0, 0, client::Failure{client::SdError::no_support, {}}});
    finish(rejection.starts_with(std::string_view(buffer_).substr(length_size)));
  }

  void finish(bool old_release) {
    ErrorCode ignored;
    socket_.close(ignored);
    timer_.cancel();
    if (const auto done = std::exchange(done_, nullptr)) done(old_release);
  }

  boost::asio::generic::stream_protocol::socket socket_;
  boost::asio::steady_timer timer_;
  std::function<void(bool)> done_;
  std::string buffer_;
};

}  // namespace

void probe_old_release(boost::asio::io_context& io, const Endpoint& client_port, std::function<void(bool)> done) {
  std::make_shared<ReleaseProbe>(io, std::move(done))->start(client_port);
}

}  // namespace sd::runtime
