// What each request of the client port needs, so that core/access can say who may make it. A request that is not in the
// lists here changes something, and is for admins.
#pragma once
#include <string>

#include "core/access/rules.hpp"
#include "core/admin/backend.hpp"
#include "core/api/protocol.hpp"

namespace sd::client {

struct Need {
  access::Operation operation = access::Operation::administer;
  // It is also enough to have this use of the disk of that name.
  access::Use use = access::Use::none;
  const std::string* disk = nullptr;
};
Need need_of(const SdRequest& request);

// Why whoever it is may not ask for that, as a sentence for them; empty if it may.
std::string why_forbidden(const SdRequest& request, const access::Principal& who, const Backend& backend);

}  // namespace sd::client
