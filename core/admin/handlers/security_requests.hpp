// Requests about who may do what.
#pragma once
#include "core/admin/call.hpp"

namespace sd::client {

class SecurityRequests {
 public:
  explicit SecurityRequests(Call& call) : call_(call) {}

  void on(ClusterSecure& request);
  void on(SecurityStatus&);
  void on(DiskUserKeys&);
  void on(VdiGrant& request);
  void on(VdiGrants& request);

 private:
  Call& call_;
};

}  // namespace sd::client
