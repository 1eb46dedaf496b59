// Queueing in a simulated drive. Without it a drive serves any number of operations at once, and load costs no latency.
//
// Operations are served in order of arrival. Each occupies one of a few channels while its bytes cross a shared bus,
// and then for its latency.
#pragma once
#include <algorithm>
#include <vector>

#include "core/base/time.hpp"
#include "core/file_io/disk.hpp"

namespace sd::sim {

class DriveQueue {
 public:
  DriveQueue() = default;  // no queueing
  DriveQueue(std::size_t channels, std::uint64_t bytes_per_second)
      : channel_free_at_(channels), bytes_per_second_(bytes_per_second) {}

  Time done_at(Time now, const DiskOp& op, Time latency) {
    if (channel_free_at_.empty()) return now + latency;
    std::uint64_t bytes = op.kind == DiskOp::Kind::read ? op.length : 0;
    for (const Slice& slice : op.slices) bytes += slice.size();
    Time& free_at = *std::ranges::min_element(channel_free_at_);
    Time start = std::max(now, free_at);
    if (bytes > 0) start = bus_free_at_ = std::max(start, bus_free_at_) + seconds(bytes) / bytes_per_second_;
    free_at = start + latency;
    return free_at;
  }

 private:
  std::vector<Time> channel_free_at_;
  std::uint64_t bytes_per_second_ = 0;
  Time bus_free_at_ = 0;
};

}  // namespace sd::sim
