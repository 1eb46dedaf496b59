// For tests of planted bugs.
#pragma once
#include <gtest/gtest.h>

#include <functional>
#include <string>

#include "core/base/sim_bug_list.hpp"

namespace sd::sim {

#ifdef SD_SIM_BUGS
// Runs a scenario with the bug planted, and returns what its checkers reported.
inline std::string with_bug(SimBug bug, const std::function<std::string()>& script) {
  planted_bug = bug;
  std::string said = script();
  planted_bug = SimBug::count;
  return said;
}
#endif

// The script returns what is wrong.
inline void expect_only_with_bug([[maybe_unused]] SimBug bug, const std::function<std::string()>& script) {
  EXPECT_EQ(script(), "");
#ifdef SD_SIM_BUGS
  EXPECT_NE(with_bug(bug, script), "");
#endif
}

}  // namespace sd::sim
