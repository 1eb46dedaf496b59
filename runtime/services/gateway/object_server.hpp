// Object storage on one node: S3 and Swift over HTTP, on a thread of its own beside the node's loop.
#pragma once
#include <array>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/ids.hpp"
#include "runtime/node/inspector.hpp"
#include "runtime/os/log.hpp"
#include "runtime/os/request_meter.hpp"
#include "runtime/services/s3/s3.hpp"

namespace sd::http {

inline constexpr std::array<std::string_view, 6> metered_methods{"GET", "HEAD", "PUT", "POST", "DELETE", "other"};

struct ObjectServerOptions {
  Endpoint listen{};                    // HTTP
  std::optional<Endpoint> relay{};      // a second listener, only for other nodes and `dog`
  Endpoint advertise{};                 // where those reach this server
  Endpoint client{};                    // this node's client port
  std::vector<std::string> gateways{};  // serve NBD, as runtime::parse_gateway has them; this node first
  S3Options s3{};
  bool anonymous = false;                             // see Request::anonymous
  std::string access_log{};                           // a file, with a line for each request; empty: none
  std::string certificate_file{}, key_file{};         // for clients with TLS; they are looked at again and again ...
  std::shared_ptr<const secure::Keys> certificate{};  // ... and what was in them; null: clients get no TLS
  bool plain_clients = true;                          // they need no TLS, unless the cluster is secure
  // Counts a request at the node that serves it.
  std::shared_ptr<runtime::RequestMeter> meter = std::make_shared<runtime::RequestMeter>(metered_methods);
};

class ObjectServer {
 public:
  // Listens, and serves as soon as the cluster does. The error is a sentence for the user.
  static std::expected<std::unique_ptr<ObjectServer>, std::string> start(ObjectServerOptions options, runtime::Log log,
                                                                         runtime::Inspector node);
  ~ObjectServer();

 private:
  struct Impl;
  explicit ObjectServer(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace sd::http
