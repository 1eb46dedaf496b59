// Management requests and their replies as tagged records (docs/design/api.md).
#pragma once
#include "core/api/protocol.hpp"

namespace sd::client {

// False for object I/O, which is always positional.
bool has_envelope(const SdRequest& request);
std::string request_envelope(const SdRequest& request);
// Unsupported, with the reason, unless all of it is understood.
SdRequest request_from_envelope(std::string_view bytes);

// Nothing for plain data and for the results of sheepdog-rs, which are always positional.
std::optional<std::string> reply_envelope(const ResponseResult& result);
std::optional<ResponseResult> reply_from_envelope(std::string_view bytes);

}  // namespace sd::client
