// How long operations took, as a histogram of fixed size: one count is added to without a lock or an allocation.
#pragma once
#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>

namespace sd {

struct Latencies {
  static constexpr std::size_t bounded = 18;
  // The longest that counts in bucket `i`, in microseconds: 64 us, and each next one twice as much, up to 8.4 s.
  static constexpr std::uint64_t bound_us(std::size_t i) { return std::uint64_t{64} << i; }

  std::array<std::uint64_t, bounded + 1> counts{};  // the last one has what took longer than any bound
  std::uint64_t sum_us = 0;

  static std::size_t bucket_of(std::uint64_t us) {
    const std::size_t bits = us <= bound_us(0) ? 0 : static_cast<std::size_t>(std::bit_width((us - 1) / bound_us(0)));
    return std::min(bits, bounded);
  }
  void add(std::uint64_t us) {
    ++counts[bucket_of(us)];
    sum_us += us;
  }
  Latencies& operator+=(const Latencies& other) {
    for (std::size_t i = 0; i < counts.size(); ++i) counts[i] += other.counts[i];
    sum_us += other.sum_us;
    return *this;
  }
};

}  // namespace sd
