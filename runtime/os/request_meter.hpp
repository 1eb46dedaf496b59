// Counts the requests of a service for its metrics. One thread adds, without a lock; any thread may read.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "core/base/service_counts.hpp"
#include "core/base/time.hpp"

namespace sd::runtime {

class RequestMeter {
 public:
  struct Request {
    std::size_t operation = 0;  // an index into the names
    Time duration = 0;
    bool has_failed = false;
    std::uint64_t bytes_received = 0, bytes_sent = 0;
  };

  // The names must outlive the meter.
  explicit RequestMeter(std::span<const std::string_view> operations) : names_(operations), rows_(operations.size()) {}

  void add(const Request& request);
  [[nodiscard]] ServiceCounts counts() const;

 private:
  using Counter = std::atomic<std::uint64_t>;
  struct Row {
    std::array<Counter, Latencies::bounded + 1> buckets = {};
    Counter sum_us = 0, errors = 0;
  };

  std::span<const std::string_view> names_;
  std::vector<Row> rows_;
  Counter bytes_received_ = 0, bytes_sent_ = 0;
};

}  // namespace sd::runtime
