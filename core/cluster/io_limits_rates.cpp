#include "core/cluster/io_limits_rates.hpp"

#include <string>

namespace sd::cluster {

namespace {

// These bounds keep the arithmetic of core/qos within 64 bits.
constexpr std::uint64_t max_limit_iops = 10'000'000, min_limit_bandwidth = 4096, max_limit_bandwidth = 1ull << 40;
constexpr std::uint64_t max_burst_factor = 1000, max_burst_s = 3600;

Objection burst_objection(const std::string& option, std::uint64_t rate, std::uint64_t burst) {
  if (burst == 0) return {};
  if (rate == 0) return {Status::invalid, "--burst-" + option + " needs a sustained rate: add --" + option};
  if (burst > rate && burst <= rate * max_burst_factor) return {};
  return {Status::invalid, "--burst-" + option + " must be above --" + option +
                               ", and at most 1000 times as high; `--burst-" + option + " none` removes the burst"};
}

}  // namespace

Objection objection(const IoLimits& limits) {
  if (std::max(limits.iops, limits.burst_iops) > max_limit_iops)
    return {Status::invalid, "an IOPS limit must be between 1 and 10000000"};
  if (std::max(limits.bandwidth, limits.burst_bandwidth) > max_limit_bandwidth ||
      (limits.bandwidth != 0 && limits.bandwidth < min_limit_bandwidth))
    return {Status::invalid, "a bandwidth limit must be between 4K and 1T per second, such as 100M"};
  if (Objection no = burst_objection("iops", limits.iops, limits.burst_iops)) return no;
  if (Objection no = burst_objection("bandwidth", limits.bandwidth, limits.burst_bandwidth)) return no;
  const bool bursts = limits.burst_iops != 0 || limits.burst_bandwidth != 0;
  if (!bursts && limits.burst_s != 0)
    return {Status::invalid, "--burst-seconds needs a burst rate: add --burst-iops or --burst-bandwidth"};
  if (bursts && (limits.burst_s == 0 || limits.burst_s > max_burst_s))
    return {Status::invalid, "--burst-seconds must be between 1 and 3600"};
  return {};
}

}  // namespace sd::cluster
