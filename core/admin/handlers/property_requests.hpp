// Changes the properties of a VDI: protection, pin, I/O limits and quota charge.
#pragma once
#include "core/admin/call.hpp"

namespace sd::client {

class PropertyRequests {
 public:
  explicit PropertyRequests(Call& call) : call_(call) {}

  void on(VdiSet& request);

 private:
  bool accepts_vdis(NodeId node);  // otherwise replies with an error

  Call& call_;
};

}  // namespace sd::client
