// The pages of a sparse file by their numbers: as a std::map, at the price of an array. Memory grows with the highest
// number by a pointer for each `run_size` pages.
#pragma once
#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <memory>
#include <vector>

namespace sd::sim {

template <typename Page>
class PageTable {
 public:
  static constexpr std::uint64_t no_end = UINT64_MAX;

  // Null if it is not there.
  Page* find(std::uint64_t number) const {
    Run* run = number / run_size < runs_.size() ? runs_[number / run_size].get() : nullptr;
    return run && (run->there & bit(number)) != 0 ? &run->pages[number % run_size] : nullptr;
  }
  // Makes it, if it is not there.
  Page& operator[](std::uint64_t number) {
    const std::uint64_t index = number / run_size;
    Run& run = index < runs_.size() && runs_[index] ? *runs_[index] : add_run(index);
    run.there |= bit(number);
    return run.pages[number % run_size];
  }
  // It must be there.
  void erase(std::uint64_t number) {
    Run& run = *runs_[number / run_size];
    run.pages[number % run_size] = {};
    run.there &= ~bit(number);
  }
  // visit(number, page) for those in [first, end), in order. It may erase the page that it is given.
  void each(std::uint64_t first, std::uint64_t end, auto&& visit) const {
    end = std::min<std::uint64_t>(end, runs_.size() * run_size);
    for (std::uint64_t base = first - first % run_size; base < end; base += run_size) {
      Run* run = runs_[base / run_size].get();
      if (!run) continue;
      std::uint32_t left = base < first ? run->there & ~(bit(first) - 1) : run->there;
      if (end - base < run_size) left &= bit(end) - 1;
      for (; left != 0; left &= left - 1) visit(base + std::countr_zero(left), run->pages[std::countr_zero(left)]);
    }
  }
  void each(auto&& visit) const { each(0, no_end, visit); }

 private:
  static constexpr std::uint64_t run_size = 32;
  struct Run {
    std::uint32_t there = 0;  // a bit for each page
    std::array<Page, run_size> pages;
  };
  static std::uint32_t bit(std::uint64_t number) { return 1u << number % run_size; }
  [[gnu::noinline]] Run& add_run(std::uint64_t index) {
    if (index >= runs_.size()) runs_.resize(index + 1);
    return *(runs_[index] = std::make_unique<Run>());
  }

  std::vector<std::unique_ptr<Run>> runs_;
};

}  // namespace sd::sim
