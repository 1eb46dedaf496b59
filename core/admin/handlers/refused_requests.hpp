// Requests that this version does not support: each is refused by what it would need.
#pragma once
#include "core/admin/call.hpp"

namespace sd::client {

class RefusedRequests {
 public:
  explicit RefusedRequests(Call& call) : call_(call) {}

  void on(Unsupported& request);

 private:
  Call& call_;
};

}  // namespace sd::client
