// For the tests of a simulator's run_seed.
#pragma once
#include <gtest/gtest.h>

#include "sim/switches.hpp"
#include "sim/world.hpp"

namespace sd::sim {

// The run depends on the seed, and not on whether it is traced. `text` is a part of the trace.
inline void expect_same_with_trace(Report (*run_seed)(std::uint64_t, const Words&, TraceSink*, bool),
                                   std::string_view text) {
  struct Lines : TraceSink {
    void line(Time /*at*/, std::string_view /*lane*/, std::string_view line) override { all += line; }
    std::string all;
  } lines;
  const std::uint64_t hash = run_seed(2, {}, nullptr, false).hash;
  EXPECT_EQ(run_seed(2, {}, &lines, false).hash, hash);
  EXPECT_TRUE(lines.all.contains(text));
  EXPECT_NE(run_seed(3, {}, nullptr, false).hash, hash);
}

}  // namespace sd::sim
