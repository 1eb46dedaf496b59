// Requests about lost data: what a declaration would cost, what is lost, and accepting that.
#pragma once

#include "core/admin/call.hpp"

namespace sd::client {

class LossRequests {
 public:
  explicit LossRequests(Call& call) : call_(call) {}

  void on(const VdiLoss& request);
  void on(const AcknowledgeLoss& request);
  void on(const LossPreview& request);

 private:
  Call& call_;
};

}  // namespace sd::client
