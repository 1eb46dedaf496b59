// The memory that other gateways' requests hold at this owner. A request that does not fit is rejected and retried.
//
// Requests can wait for hours for absent replicas, and must leave memory to other VDIs. So the second half of the limit
// is only for VDIs that are not known to stall, and each takes at most half of what is left.
#pragma once
#include <boost/container/flat_map.hpp>
#include <cstdint>

namespace sd {

class ForwardedMemory {
 public:
  explicit ForwardedMemory(std::uint64_t limit) : limit_(limit) {}

  // `may_stall()` is called only when memory is short. A request that is alone always fits.
  bool take(std::uint64_t known_as, std::uint64_t bytes, const auto& may_stall) {
    if (bytes == 0) return true;
    if (total_ > 0 && total_ + bytes > limit_ / 2) {
      const auto at = by_vdi_.find(known_as);
      const std::uint64_t held = at == by_vdi_.end() ? 0 : at->second;
      if (total_ + bytes > limit_ || (held > 0 && held + bytes > (limit_ - total_) / 2)) return false;
      if ((held > 0 || bytes > small_bytes) && may_stall()) return false;
    }
    total_ += bytes;
    by_vdi_[known_as] += bytes;
    return true;
  }

  void give_back(std::uint64_t known_as, std::uint64_t bytes) {
    if (bytes == 0) return;
    total_ -= bytes;
    if (const auto at = by_vdi_.find(known_as); (at->second -= bytes) == 0) by_vdi_.erase(at);
  }

 private:
  static constexpr std::uint64_t small_bytes = 64U << 10;

  std::uint64_t limit_, total_ = 0;
  boost::container::flat_map<std::uint64_t, std::uint64_t> by_vdi_;
};

}  // namespace sd
