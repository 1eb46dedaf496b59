// Planted bugs: known ways to be wrong, compiled in only with SD_SIM_BUGS, so that a test can show that the simulator
// catches each.
//
//   if (!SD_BUG(skip_flush)) disk.sync(...);
//
// sim_bug_list.hpp lists them. A bug's value is a hash of its name, so the product does not include that list and is
// not recompiled when it grows. sim_bug_test.cpp checks the names.
#pragma once
#include <cstdint>

namespace sd {

enum class SimBug : std::uint32_t;

consteval std::uint32_t sim_bug_value(const char* name) {
  std::uint32_t hash = 2166136261u;  // FNV-1a
  for (; *name; ++name) hash = (hash ^ static_cast<unsigned char>(*name)) * 16777619u;
  return hash;
}

#ifdef SD_SIM_BUGS
// The one bug that is switched on, or SimBug::count. Set by the simulator before a run; the only variable of its kind
// in core/.
inline SimBug planted_bug{};
#define SD_BUG(name) (::sd::planted_bug == ::sd::SimBug{::sd::sim_bug_value(#name)})
#else
#define SD_BUG(name) false
#endif

}  // namespace sd
