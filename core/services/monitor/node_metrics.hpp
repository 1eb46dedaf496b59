// What a node shows to Prometheus. Names and labels stay what they are: alerts and dashboards of others depend on them.
#pragma once
#include <cstdint>

#include "core/base/service_counts.hpp"
#include "core/node/metrics.hpp"
#include "core/services/monitor/exposition.hpp"

namespace sd::monitor {

// What the operating system says of this process.
struct ProcessMetrics {
  std::uint64_t resident_bytes = 0, open_files = 0, max_open_files = 0;
  std::uint64_t cpu_us = 0, started_s = 0;  // the latter since 1970
};

struct NodeMeasured {
  NodeMetrics node;
  ProcessMetrics process;
  ServiceCounts s3 = {}, nfs = {};
};

std::span<const Metric<NodeMeasured>> node_metrics();

}  // namespace sd::monitor
