// For tests of planted bugs.
#pragma once
#ifdef SD_SIM_BUGS
#include <functional>
#include <string>

#include "core/base/sim_bug_list.hpp"

namespace sd::sim {

// Runs a scenario with the bug planted, and returns what its checkers reported.
inline std::string with_bug(SimBug bug, const std::function<std::string()>& script) {
  planted_bug = bug;
  std::string said = script();
  planted_bug = SimBug::count;
  return said;
}

}  // namespace sd::sim
#endif
