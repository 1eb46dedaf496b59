// The numbers of the writes and trims that a gateway has taken from its clients and not answered yet, by VDI.
#pragma once
#include <algorithm>
#include <cstdint>
#include <map>
#include <vector>

namespace sd {

class OpenChanges {
 public:
  // Numbers ascend. Returns the VDI's watermark: no change with a lower number will be retried.
  std::uint64_t open(std::uint64_t known_as, std::uint64_t number) {
    std::vector<std::uint64_t>& numbers = by_vdi_[known_as];
    numbers.push_back(number);
    return numbers.front();
  }
  void close(std::uint64_t known_as, std::uint64_t number) {
    std::vector<std::uint64_t>& numbers = by_vdi_.at(known_as);
    numbers.erase(std::ranges::lower_bound(numbers, number));
  }
  // Not part of close(), so that a steady load allocates nothing.
  void forget_idle() {
    std::erase_if(by_vdi_, [](const auto& entry) { return entry.second.empty(); });
  }

 private:
  std::map<std::uint64_t, std::vector<std::uint64_t>> by_vdi_;
};

}  // namespace sd
