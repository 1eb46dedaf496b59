#include "apps/dog/vdi/limits_text.hpp"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "core/api/size_text.hpp"

namespace sd::dog {

std::string short_limits_text(const cluster::IoLimits& limits) {
  std::string text = limits.iops == 0 ? "" : fmt::format("{} IOPS", limits.iops);
  if (limits.bandwidth != 0)
    text += fmt::format("{}{}/s", text.empty() ? "" : ", ", client::format_size(limits.bandwidth));
  return text;
}

std::string limits_text(const cluster::IoLimits& limits) {
  const std::string steady = short_limits_text(limits);
  const std::string burst = short_limits_text({limits.burst_iops, limits.burst_bandwidth});
  if (steady.empty()) return "none";
  return burst.empty() ? steady : fmt::format("{}; bursts of {} for {} s", steady, burst, limits.burst_s);
}

nlohmann::ordered_json limits_json(const cluster::IoLimits& limits) {
  const auto set = [](std::uint64_t value) {
    return value == 0 ? nlohmann::ordered_json() : nlohmann::ordered_json(value);
  };
  return {{"iops", set(limits.iops)},
          {"bandwidth", set(limits.bandwidth)},
          {"burst_iops", set(limits.burst_iops)},
          {"burst_bandwidth", set(limits.burst_bandwidth)},
          {"burst_seconds", set(limits.burst_s)}};
}

}  // namespace sd::dog
