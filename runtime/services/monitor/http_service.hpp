// HTTP on a thread of its own, for what a process shows of itself and its cluster. Whoever serves derives from it, and
// answers in `handle`, which runs in a fiber on that thread.
#pragma once
#include <boost/asio/io_context.hpp>
#include <expected>
#include <memory>
#include <string>
#include <thread>

#include "core/base/ids.hpp"
#include "runtime/services/http/server.hpp"

namespace sd::monitor {

class HttpService : public http::Application {
 public:
  HttpService() = default;
  ~HttpService() override;  // whoever derives has called `stop`

  // Takes the port; nobody is served yet. The error is a sentence for the user.
  std::expected<void, std::string> listen(const Endpoint& at);
  void start();
  // Closes every connection and ends the thread. May be called twice.
  void stop();

 protected:
  boost::asio::io_context io_{1};

 private:
  std::size_t max_head() final { return 16u << 10; }

  std::optional<services::Listener> server_;
  std::thread thread_;
};

// For answers to programs: they are of this moment.
void respond_text(http::Exchange& exchange, int status, std::string_view type, std::string_view body);

}  // namespace sd::monitor
