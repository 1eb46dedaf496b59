// Identifies a node of release 1739b1e. Such a node closes peer connections from this release without a reply, so only
// its client port can tell why.
#pragma once
#include <boost/asio/io_context.hpp>
#include <functional>

#include "core/base/ids.hpp"

namespace sd::runtime {

// Asks the node at `client_port` for its format levels, a request that only release 1739b1e rejects as unsupported.
// Calls `done` once from `io`, within two seconds: true for that release; false for any other reply, or none.
void probe_old_release(boost::asio::io_context& io, const Endpoint& client_port, std::function<void(bool)> done);

}  // namespace sd::runtime
