// The tokens of `dog cluster join`: see core/cluster/invitations.hpp.
#pragma once

#include "core/admin/call.hpp"

namespace sd::client {

class InvitationRequests {
 public:
  explicit InvitationRequests(Call& call) : call_(call) {}

  void on(CreateInvitation& request);
  void on(DeleteInvitation& request);
  void on(InvitationList& request);
  void on(RedeemInvitation& request);

 private:
  bool is_supported();

  Call& call_;
};

}  // namespace sd::client
