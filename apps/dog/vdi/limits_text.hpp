// How the I/O limits of a VDI are shown.
#pragma once
#include <nlohmann/json_fwd.hpp>
#include <string>

#include "core/cluster/io_limits.hpp"

namespace sd::dog {

// "500 IOPS, 100 MiB/s"; empty without limits.
std::string short_limits_text(const cluster::IoLimits& limits);
// The same with the bursts, or "none".
std::string limits_text(const cluster::IoLimits& limits);
// An object in which each limit that is not set is null.
nlohmann::ordered_json limits_json(const cluster::IoLimits& limits);

}  // namespace sd::dog
