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
// The one bug that is switched on, or SimBug::count. Set by the simulator before a run.
inline SimBug planted_bug{};
// Which switches a run has read. A bug cannot change a run that never reads its switch. Bugs may share a slot.
inline bool switches_read[1 << 15];
[[gnu::always_inline]] inline bool& switch_was_read(SimBug bug) {
  return switches_read[static_cast<std::uint32_t>(bug) % sizeof switches_read];
}
[[gnu::always_inline]] inline bool is_planted(SimBug bug) {
  if (!switch_was_read(bug)) switch_was_read(bug) = true;
  return planted_bug == bug;
}
#define SD_BUG(name) (::sd::is_planted(::sd::SimBug{::sd::sim_bug_value(#name)}))
#else
#define SD_BUG(name) false
#endif

}  // namespace sd
