// Counts NFS calls at the node that the client is connected to.
#pragma once

#include <optional>

#include "core/services/nfs/routing.hpp"
#include "runtime/os/request_meter.hpp"
#include "runtime/services/nfs/service.hpp"

namespace sd::nfs {

// Ignores MOUNT and NLM. Without a reply, the client has to reconnect and retry.
void count_call(runtime::RequestMeter& meter, const Message& message, const std::optional<Reply>& reply, Time duration);

}  // namespace sd::nfs
