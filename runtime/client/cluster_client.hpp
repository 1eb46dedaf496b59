// A blocking client of a cluster: it connects to one of several nodes, fails over, retries, decodes reports and reads
// paged lists. For one thread at a time.
//
//   ClusterClient cluster({.nodes = {{"10.0.0.1", 7000}, {"10.0.0.2", 7000}}});
//   const auto created = cluster.call(client::VdiCreate{"vm", size, 0, 0});  // sent at most once
//   const auto status = cluster.report<client::ClusterReport>(client::ClusterStatus{}, {.timeout_ms = 30'000});
//   const auto pages = cluster.pages<client::VdiPage>(client::VdiList{});
#pragma once
#include <chrono>
#include <climits>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/api/protocol.hpp"
#include "core/compat/report.hpp"
#include "runtime/client/client_connection.hpp"
#include "runtime/client/paging.hpp"
#include "runtime/net/address.hpp"

namespace sd::runtime {

struct ClusterError {
  enum class Kind : std::uint8_t {
    rejected,            // a node replied with `code`
    unreachable,         // no node accepted a connection
    connection_refused,  // likewise, and nothing listens on one of the ports: that node may still be starting
    incompatible,        // the node runs release 1739b1e
    no_reply,            // the connection broke or timed out after the request was sent
    invalid_reply,       // the reply is not the expected report
  };
  Kind kind = Kind::unreachable;
  std::string message{};                  // a sentence for the user
  std::optional<client::SdError> code{};  // set if and only if the request was rejected
  bool reply_lost = false;                // this or an earlier attempt got no reply, and may have taken effect
};
template <typename T>
using ClusterResult = std::expected<T, ClusterError>;

// A request is retried, on the next node, after a connection failure or SdError::again. The default is one attempt;
// anything else is only for requests that may be executed twice.
struct RetryPolicy {
  int timeout_ms = 0;  // a failure after this time is final
  int max_attempts = INT_MAX;
  // If false, connection failures are retried only if the call began with an open connection, so that a wrong address
  // fails at once.
  bool wait_for_node = false;
};

struct ClusterClientOptions {
  std::vector<HostPort> nodes{};  // at least one; tried in this order
  int connect_timeout_ms = 5000;
  int reply_timeout_ms = 30'000;
  std::shared_ptr<const secure::Keys> keys{};  // null: no TLS
  // Release 1739b1e announces the current protocol version but lays out several messages differently. Ruling it out
  // costs one request per connection.
  bool check_release = true;
  // Called after each attempt that was sent.
  std::function<void(const std::string& node, std::chrono::nanoseconds elapsed)> on_attempt{};
};

// Nothing if the reply is not such a report.
template <typename Report>
std::optional<Report> decode_report(const client::ResponseResult& reply) {
  const auto* data = std::get_if<client::Data>(&reply);
  return data ? client::report_from<Report>(*data) : std::nullopt;
}

class ClusterClient {
 public:
  // Connects at the first call, and stays with a node until it fails.
  explicit ClusterClient(ClusterClientOptions options) : options_(std::move(options)) {}

  // `data` is the payload of a write.
  ClusterResult<client::ResponseResult> call(const client::SdRequest& request, std::string_view data = {},
                                             const RetryPolicy& retry = {});

  template <typename Report>
  ClusterResult<Report> report(const client::SdRequest& request, const RetryPolicy& retry = {}) {
    auto reply = call(request, {}, retry);
    if (!reply) return std::unexpected(std::move(reply.error()));
    auto decoded = decode_report<Report>(*reply);
    if (!decoded) return std::unexpected(invalid_reply());
    return std::move(*decoded);
  }

  // All pages of a list, or the first error. `retry` applies to each page.
  template <typename Page, typename Request>
  ClusterResult<std::vector<Page>> pages(Request request, const RetryPolicy& retry = {}) {
    std::optional<ClusterError> error;
    auto all = read_pages(std::move(request), [&]<typename Next>(const Next& next) {
      if (error) return Page{};
      auto page = report<Page>(next, retry);
      if (!page && !(OptionalPageRequest<Next> && page.error().code == client::SdError::no_support))
        error = page.error();
      return std::move(page).value_or(Page{});
    });
    if (error) return std::unexpected(std::move(*error));
    return all;
  }

  std::string where() const;  // "host:port" of the node that gets the next request
  ClusterError invalid_reply() const;

 private:
  ClusterResult<ClientConnection> connect_to(const HostPort& node) const;
  ClusterResult<ClientConnection> connect();
  ClusterResult<client::ResponseResult> attempt(const client::SdRequest& request, std::string_view data);
  void fail_over();

  ClusterClientOptions options_;
  std::size_t current_ = 0;  // index into the nodes
  std::optional<ClientConnection> connection_;
};

}  // namespace sd::runtime
