#include "runtime/os/request_meter.hpp"

#include <algorithm>

namespace sd::runtime {

void RequestMeter::add(const Request& request) {
  const auto raise = [](Counter& counter, std::uint64_t by) {
    counter.store(counter.load(std::memory_order_relaxed) + by, std::memory_order_relaxed);
  };
  Row& row = rows_.at(request.operation);
  const std::uint64_t us = request.duration / 1000;
  raise(row.buckets.at(Latencies::bucket_of(us)), 1);
  raise(row.sum_us, us);
  raise(row.errors, request.has_failed ? 1 : 0);
  raise(bytes_received_, request.bytes_received);
  raise(bytes_sent_, request.bytes_sent);
}

ServiceCounts RequestMeter::counts() const {
  ServiceCounts counts{{}, bytes_received_, bytes_sent_};
  for (std::size_t i = 0; i < rows_.size(); ++i) {
    auto& operation = counts.operations.emplace_back(names_[i]);
    std::ranges::copy(rows_[i].buckets, operation.latencies.counts.begin());
    operation.latencies.sum_us = rows_[i].sum_us;
    operation.errors = rows_[i].errors;
  }
  return counts;
}

}  // namespace sd::runtime
