#include "runtime/services/monitor/http_service.hpp"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>

#include "core/base/assert.hpp"

namespace sd::monitor {

namespace {
// A page of many disks, and whoever watches it, are served beside each other; a crowd is not.
constexpr std::size_t max_connections = 64;
}  // namespace

HttpService::~HttpService() { SD_ASSERT(!thread_.joinable(), "a service is stopped before it is gone"); }

std::expected<void, std::string> HttpService::listen(const Endpoint& at) {
  services::ListenerOptions options = http::listener_options(*this);
  options.max_connections = max_connections;
  return server_.emplace(io_, std::move(options)).listen(at);
}

void HttpService::start() {
  thread_ = std::thread([this] {
    const auto until_stopped = boost::asio::make_work_guard(io_);  // also without a port
    io_.run();
  });
}

void HttpService::stop() {
  if (!thread_.joinable()) return;
  boost::asio::post(io_, [this] {
    server_.reset();
    io_.stop();
  });
  thread_.join();
}

void respond_text(http::Exchange& exchange, int status, std::string_view type, std::string_view body) {
  http::Headers headers{{"content-type", std::string(type)}, {"cache-control", "no-store"}};
  exchange.respond(status, headers, body);
}

}  // namespace sd::monitor
