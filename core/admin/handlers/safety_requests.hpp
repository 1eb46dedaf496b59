// The question whether nodes may be stopped, and the reservation that a yes makes: docs/design/safety.md.
#pragma once

#include "core/admin/call.hpp"

namespace sd::client {

class SafetyRequests {
 public:
  explicit SafetyRequests(Call& call) : call_(call) {}

  void on(SafetyQuery& query);
  void on(ReserveNodes& request);
  void on(ReleaseNodes& request);

 private:
  Call& call_;
};

}  // namespace sd::client
