// How a driver learns that a node has stopped with every acknowledged write durable.
#pragma once
#include <string_view>

#include "core/api/node_status.hpp"

namespace sd {

inline constexpr std::string_view stopped_and_flushed = "stopped";  // as NodeStatus::trouble

// False if the final flush has failed or timed out, or the node stopped before it ran.
inline bool has_stopped_cleanly(const NodeStatus& status) { return status.trouble == stopped_and_flushed; }

}  // namespace sd
