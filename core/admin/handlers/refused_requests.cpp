#include "core/admin/handlers/refused_requests.hpp"

#include <string>

namespace sd::client {

void RefusedRequests::on(Unsupported& request) {
  call_.fail(SdError::no_support, "request " + std::to_string(request.variant) + ": not supported by this version");
}

}  // namespace sd::client
