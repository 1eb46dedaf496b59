// Which I/O limits are valid, and how long work takes under them.
#pragma once
#include <algorithm>
#include <cstdint>

#include "core/base/time.hpp"
#include "core/cluster/io_limits.hpp"

namespace sd::cluster {

Objection objection(const IoLimits& limits);

struct IoWork {
  std::uint64_t requests = 0, bytes = 0;  // each below 2^34
};

// 0 if `per_second` is 0, which is no limit.
inline Time time_at_rate(std::uint64_t amount, std::uint64_t per_second) {
  return per_second == 0 ? 0 : (seconds(amount) + per_second - 1) / per_second;
}

// At the sustained rates.
inline Time time_for(const IoLimits& limits, IoWork work) {
  return std::max(time_at_rate(work.requests, limits.iops), time_at_rate(work.bytes, limits.bandwidth));
}

}  // namespace sd::cluster
