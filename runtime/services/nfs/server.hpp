// The NFS server of a node, on a thread of its own. Every port serves NFS, MOUNT, NLM and the admin channel.
//
//   client --- Session --- Router --- Service, if this node holds the call's catalog
//                                 +-- Upstream --- the holder's Session
#pragma once
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/ids.hpp"
#include "core/services/nfs/protocol.hpp"
#include "runtime/node/inspector.hpp"
#include "runtime/os/log.hpp"
#include "runtime/os/request_meter.hpp"

namespace sd::nfs {

struct ServerOptions {
  Endpoint listen, mount;             // where to listen
  std::optional<Endpoint> relay;      // a third listener, only for other nodes
  Endpoint address;                   // where those reach this server
  std::vector<std::string> gateways;  // serve NBD, as runtime::parse_gateway has them; this node first
  Endpoint client;                    // this node's client port
  std::shared_ptr<runtime::RequestMeter> meter = std::make_shared<runtime::RequestMeter>(procedure_names);
};

class Server {
 public:
  // The error is a sentence for the user.
  static std::expected<std::unique_ptr<Server>, std::string> start(const ServerOptions& options,
                                                                   const runtime::Log& log,
                                                                   const runtime::Inspector& node);
  ~Server();

 private:
  struct Impl;
  explicit Server(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace sd::nfs
