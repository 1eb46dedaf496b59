// The cluster's history, and mutes of its findings.
#pragma once

#include "core/admin/call.hpp"

namespace sd::client {

class EventRequests {
 public:
  explicit EventRequests(Call& call) : call_(call) {}

  void on(EventList& request);
  void on(MuteFindings& request);

 private:
  Call& call_;
};

}  // namespace sd::client
