// Counts, for each entry, the bytes that a declaration of loss would put at risk.
#pragma once

#include "core/admin/call.hpp"

namespace sd::client {

// Replies with an ExposurePage, or with an error.
void reply_with_exposure(Call& call, const LossPreview& request);

}  // namespace sd::client
