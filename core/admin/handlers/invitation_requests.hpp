// The tokens of `dog cluster join`: see core/cluster/invitations.hpp.
#pragma once

#include <optional>

#include "core/admin/call.hpp"

namespace sd::client {

class InvitationRequests {
 public:
  explicit InvitationRequests(Call& call) : call_(call) {}

  void on(CreateInvitation& request);
  void on(DeleteInvitation& request);
  void on(InvitationList& request);
  void on(RedeemInvitation& request);
  void on(ConnectBack& request);

 private:
  bool is_supported();
  // Of the token that has authenticated the connection. Replies with an error if it is not valid.
  std::optional<InvitationEntry> own_invitation();

  Call& call_;
};

}  // namespace sd::client
