// The NFS server of a node: listens, and either serves (this node holds the catalog) or passes its clients on to the
// node that does. A thread of its own runs it all.
//
//   client --- 2049 of any node --- 2049 of the holder: a first record says who the client is, the rest is passed on
//
// When the holder is gone its clients' connections end; they come back here, and wait until another node holds it.
#pragma once
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/ids.hpp"

namespace sd::nfs {

struct ServerOptions {
  Endpoint listen, mount;                        // where to listen; both ports serve both programs
  std::optional<Endpoint> relay;                 // a third listener, only for other nodes
  Endpoint address;                              // where those reach this server
  std::vector<std::string> gateways;             // serve NBD, as runtime::parse_gateway has them; this node first
  Endpoint client;                               // this node's client port
  std::function<void(const std::string&)> log;   // lines for people; called on any thread
  std::function<void(const std::string&)> warn;  // the same, for warnings
};

class Server {
 public:
  // The error is a sentence for the user.
  static std::expected<std::unique_ptr<Server>, std::string> start(ServerOptions options);
  ~Server();

 private:
  struct Impl;
  explicit Server(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace sd::nfs
