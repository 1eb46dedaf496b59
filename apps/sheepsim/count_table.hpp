// How often runs with --protection reach each event.
#pragma once
#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "sim/protection/counts.hpp"
#include "sim/world.hpp"

namespace sd::sim {

class CountTable {
 public:
  void add(const Report& report) {
    for (std::size_t i = 0; i < report.counts.size(); ++i) {
      totals_.at(i) += report.counts[i];
      if (report.counts[i] > 0) ++seeds_.at(i);
    }
  }
  // False if an event was never reached.
  bool print() const {
    for (std::size_t i = 0; i < seeds_.size(); ++i)
      fmt::print("{:<34} {:>11} in {:>5} seeds{}\n", protection::count_names[i], totals_[i], seeds_[i],
                 seeds_[i] == 0 ? "  NEVER" : "");
    return std::ranges::count(seeds_, 0u) == 0;
  }

 private:
  std::array<std::uint64_t, std::size(protection::count_names)> totals_{}, seeds_{};
};

}  // namespace sd::sim
