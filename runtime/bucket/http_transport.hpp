// What the S3 client needs from the system: HTTP exchanges and time. Tests replace it with a bucket in memory.
#pragma once
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "core/services/http/headers.hpp"

namespace sd::backup {

struct HttpRequest {
  std::string method{};
  std::string origin{};         // "https://host:port"
  std::string path{}, query{};  // encoded
  http::Headers headers{};
  std::string_view body{};
  std::size_t max_reply_bytes = 0;  // the rest of the body is not read
};

struct HttpReply {
  int status = 0;
  http::Headers headers{};
  std::string body{};
  std::int64_t received_ms = 0;  // monotonic time at which the headers arrived
};

// No complete reply.
struct HttpFailure {
  std::string message{};
  bool sent = true;  // the request may have taken effect, or still do so
  bool transient = true;
};

// Throws to abandon the work in progress. Any thread may call it.
using CancelCheck = std::function<void()>;

// Thread-safe.
class HttpTransport {
 public:
  virtual ~HttpTransport() = default;
  // Sends the request at most once and follows no redirect. Calls `cancel` about once a second or more often.
  virtual std::expected<HttpReply, HttpFailure> exchange(const HttpRequest& request, const CancelCheck& cancel) = 0;
  virtual std::int64_t monotonic_ms() const = 0;
  virtual void sleep_ms(std::int64_t duration_ms) = 0;
};

// An exchange fails if connecting takes `timeout_s`, or the transfer stays below 1 KiB/s for that long. The process
// must ignore SIGPIPE. With `exits_soon`, a name lookup that hangs is abandoned, which leaks its thread.
std::shared_ptr<HttpTransport> curl_transport(std::int64_t timeout_s, const std::string& ca_file, bool exits_soon);

}  // namespace sd::backup
