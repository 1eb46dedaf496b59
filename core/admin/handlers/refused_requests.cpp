#include "core/admin/handlers/refused_requests.hpp"

#include <string>

namespace sd::client {

void RefusedRequests::on(Unsupported& request) {
  if (request.problem != wire::Problem::none)
    return call_.fail(request.problem == wire::Problem::unknown_field ? SdError::no_support : SdError::invalid_parms,
                      "the request was refused: " + std::string(to_string(request.problem)));
  call_.fail(SdError::no_support, "request " + std::to_string(request.variant) + ": not supported by this version");
}

}  // namespace sd::client
