// For tests that must be able to fail: each runs once as the product is, and once with a planted bug.
#pragma once
#include <gtest/gtest.h>

#include <cstdint>
#include <cstdio>
#include <functional>
#include <string>

#include "core/base/sim_bug_list.hpp"

namespace sd {

// The property holds, and the bug breaks it. A build without planted bugs checks only the first part.
inline void expect_only_bug_breaks([[maybe_unused]] SimBug bug, const std::function<bool()>& holds) {
  EXPECT_TRUE(holds());
#ifdef SD_SIM_BUGS
  planted_bug = bug;
  EXPECT_FALSE(holds()) << "the test does not notice " << bug_name(bug);
  planted_bug = SimBug::count;
#endif
}

#ifdef SD_SIM_BUGS
// A planted bug, and the seed of a random test that last caught it.
struct RecordedBug {
  SimBug bug;
  std::uint64_t seed = 1;
};

// Tries the recorded seed with the bug planted. If that is stale, it tries 1 to `last_seed` and prints the new one.
inline void expect_a_seed_catches(RecordedBug recorded, std::uint64_t last_seed,
                                  const std::function<bool(std::uint64_t seed)>& fails) {
  planted_bug = recorded.bug;
  std::uint64_t seed = recorded.seed;
  bool caught = fails(seed);
  for (std::uint64_t next = 1; !caught && next <= last_seed; ++next)
    caught = next != recorded.seed && fails(seed = next);
  planted_bug = SimBug::count;
  const std::string name(bug_name(recorded.bug));
  EXPECT_TRUE(caught) << "no seed up to " << last_seed << " catches " << name;
  if (caught && seed != recorded.seed)
    std::printf("stale seed: %s is now caught by %s\n", name.c_str(), std::to_string(seed).c_str());
}
#endif

}  // namespace sd
