// Limits on the I/O of a VDI, as the log keeps them. The owner enforces them. From pools_level on.
#pragma once
#include <cstdint>

#include "core/cluster/objection.hpp"
#include "core/cluster/records.hpp"

namespace sd::cluster {

class State;

// Reads and writes count together. 0: no limit, or no burst.
struct IoLimits {
  std::uint64_t iops = 0, bandwidth = 0;              // per second; bandwidth in bytes
  std::uint64_t burst_iops = 0, burst_bandwidth = 0;  // higher rates, which a rested VDI may use for burst_s
  std::uint32_t burst_s = 0;
  friend bool operator==(const IoLimits&, const IoLimits&) = default;
  static void fields(auto& l, auto&& f) { f(l.iops, l.bandwidth, l.burst_iops, l.burst_bandwidth, l.burst_s); }
};

IoLimits io_limits_of(const State& state, const Vdi& vdi);

}  // namespace sd::cluster
