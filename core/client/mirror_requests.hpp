// Requests about mirrors.
#pragma once
#include "core/client/call.hpp"

namespace sd::client {

class MirrorRequests {
 public:
  explicit MirrorRequests(Call&) {}
  void on();
};

}  // namespace sd::client
