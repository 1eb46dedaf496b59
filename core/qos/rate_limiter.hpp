// The token buckets of one VDI: requests and bytes, each at the sustained rate and at the burst rate.
//
// Work is paid for before it starts, even if it costs more than a bucket holds. So there is never a debt that the next
// owner would have to know of.
#pragma once
#include <array>
#include <cstdint>

#include "core/base/time.hpp"
#include "core/cluster/io_limits_rates.hpp"

namespace sd::qos {

class RateLimiter {
 public:
  // Unused time that a bucket keeps without a burst. It makes up for late timers and short pauses.
  static constexpr Time slack = milliseconds(100);

  enum class Start : std::uint8_t { empty, full };
  RateLimiter(Time now, Start start);

  // The limits may differ from call to call.
  Time ready_at(const cluster::IoLimits& limits, cluster::IoWork work) const;
  // Not before ready_at().
  void take(Time now, const cluster::IoLimits& limits, cluster::IoWork work);

 private:
  Time counted_at_;
  std::array<Time, 4> saved_{};  // each bucket's tokens, as the time that it took to earn them
};

}  // namespace sd::qos
