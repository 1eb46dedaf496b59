#include "core/qos/rate_limiter.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"

namespace sd::qos {

namespace {

struct Charge {
  Time cost = 0;
  Time burst = 0;  // that the bucket may keep besides the slack
};

// A burst lasts burst_s although the bucket refills meanwhile.
Time burst_credit(std::uint64_t rate, std::uint64_t burst_rate, std::uint32_t burst_s) {
  return rate == 0 || burst_rate <= rate ? 0 : milliseconds((burst_rate - rate) * burst_s * 1000 / rate);
}

std::array<Charge, 4> charges_for(const cluster::IoLimits& limits, cluster::IoWork work) {
  using cluster::time_at_rate;
  if (SD_BUG(limit_ignores_bytes)) work.bytes = 0;
  return {{
      {time_at_rate(work.requests, limits.iops), burst_credit(limits.iops, limits.burst_iops, limits.burst_s)},
      {time_at_rate(work.bytes, limits.bandwidth),
       burst_credit(limits.bandwidth, limits.burst_bandwidth, limits.burst_s)},
      {time_at_rate(work.requests, limits.burst_iops)},
      {time_at_rate(work.bytes, limits.burst_bandwidth)},
  }};
}

// Credit that was saved for a burst must not be spent at once when the burst rate is removed.
Time usable(const std::array<Time, 4>& saved, std::size_t bucket, const Charge& charge) {
  return bucket < 2 && charge.burst == 0 ? std::min(saved[bucket], saved[bucket + 2]) : saved[bucket];
}

}  // namespace

RateLimiter::RateLimiter(Time now, Start start) : counted_at_(now) {
  if (start == Start::full) saved_.fill(never / 2);  // the first `take` cuts it to the bucket's size
}

Time RateLimiter::ready_at(const cluster::IoLimits& limits, cluster::IoWork work) const {
  const auto charges = charges_for(limits, work);
  Time wait = 0;
  for (std::size_t i = 0; i < charges.size(); ++i)
    wait = std::max(wait, charges[i].cost - std::min(charges[i].cost, usable(saved_, i, charges[i])));
  return counted_at_ + wait;
}

void RateLimiter::take(Time now, const cluster::IoLimits& limits, cluster::IoWork work) {
  const auto charges = charges_for(limits, work);
  for (std::size_t i = 0; i < charges.size(); ++i)
    saved_[i] =
        std::min(usable(saved_, i, charges[i]) + (now - counted_at_) - charges[i].cost, slack + charges[i].burst);
  counted_at_ = now;
}

}  // namespace sd::qos
