// Requests of the client port about mirrors.
#pragma once
#include "core/base/one_of.hpp"

namespace sd::client {

// Append the requests here. They may have the traits `needs_current_state` and `observes`: see protection_protocol.hpp.
template <typename... Earlier>
using WithMirrorRequests = OneOf<Earlier...>;

}  // namespace sd::client
