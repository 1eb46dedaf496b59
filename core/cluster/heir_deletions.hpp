// The log index at which each deleted snapshot has last lost a descendant. From then on it may free the blocks that
// only this descendant could read.
//
// No command depends on it, and it is not stored: a state that was loaded assumes the latest possible index.
#pragma once
#include <cstdint>
#include <map>

#include "core/base/ids.hpp"

namespace sd::cluster {

class HeirDeletions {
 public:
  HeirDeletions() = default;
  explicit HeirDeletions(std::uint64_t loaded_at) : loaded_at_(loaded_at) {}

  void note(Vid hidden, std::uint64_t index) { indexes_[hidden] = index; }
  void forget(Vid vid) { indexes_.erase(vid); }
  [[nodiscard]] std::uint64_t last(Vid hidden) const {
    const auto found = indexes_.find(hidden);
    return found == indexes_.end() ? loaded_at_ : found->second;
  }
  friend bool operator==(const HeirDeletions& /*a*/, const HeirDeletions& /*b*/) { return true; }

 private:
  std::uint64_t loaded_at_ = 0;
  std::map<Vid, std::uint64_t> indexes_;
};

}  // namespace sd::cluster
