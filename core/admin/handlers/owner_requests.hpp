// Requests about the node that serves a VDI (docs/design/ownership.md).
#pragma once
#include "core/admin/call.hpp"

namespace sd::client {

class OwnerRequests {
 public:
  explicit OwnerRequests(Call& call) : call_(call) {}

  void on(VdiPin& request);
  void on(VdiPins& request);

 private:
  bool accepts_vdis(NodeId node);  // otherwise replies with an error

  Call& call_;
};

}  // namespace sd::client
