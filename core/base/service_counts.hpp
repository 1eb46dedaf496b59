// The requests that the S3 gateway or the NFS server of a node has served.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "core/base/latencies.hpp"

namespace sd {

struct ServiceCounts {
  struct Operation {
    std::string_view name;
    Latencies latencies = {};
    std::uint64_t errors = 0;  // those that are not the client's fault
  };
  std::vector<Operation> operations;  // none: the service is off
  std::uint64_t bytes_received = 0, bytes_sent = 0;
};

}  // namespace sd
