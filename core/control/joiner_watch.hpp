// Nodes whose join requests reach the leader, but that never reply to it: a firewall or a wrong --advertise.
#pragma once

#include <map>
#include <string>

#include "core/base/ids.hpp"
#include "core/base/time.hpp"

namespace sd::control {

class JoinerWatch {
 public:
  // Returns true if it is time to log unreachable().
  bool on_request(Time now, const Endpoint& address, bool has_replied);
  // A sentence that names their peer ports. Empty if there is no such node.
  [[nodiscard]] std::string unreachable(Time now) const;

 private:
  struct Requests {
    Time first = 0, last = 0;
  };
  std::map<Endpoint, Requests> silent_;
  Time log_at_ = 0;
};

}  // namespace sd::control
