// Warns when a command leaves a VDI whose minimum stops its writes as soon as one node is down.
//
// Many commands create VDIs, some through temporary names and several connections. So the watch follows the requests
// themselves, and asks about the result once, when the command has ended.
#pragma once
#include <mutex>
#include <set>
#include <string>

#include "core/api/protocol.hpp"

namespace sd::dog {

class Client;

class SpareWatch {
 public:
  // Of a request that has succeeded. Any thread may call this.
  void on_done(const client::SdRequest& request);
  // Prints on standard error. The command has succeeded, so a failure to ask is ignored.
  void warn(Client& client);

 private:
  std::mutex mutex_;
  std::set<std::string> vdis_;
  bool cluster_changed_ = false;  // its minimum, or a pool's nodes or redundancy
};

}  // namespace sd::dog
