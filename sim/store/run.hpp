// Runs one store on a drive in memory: random operations, crashes and failing syncs, checked against every state that
// each object went through (core/store/testing/crash_run.hpp). Most seeds run a short life (short_life.hpp) instead.
//
// Not checked: anything above one store.
#pragma once
#include "sim/switches.hpp"
#include "sim/world.hpp"

namespace sd::sim::store {

struct Plan {
  bool extents = false;
  bool full = false;          // an extent store that is nearly full; in a short life, also a drive without inodes
  bool grows = false;         // its drive
  bool stray_writes = false;  // lost or misdirected; not with `full`, `grows` or `short_life`
  bool short_life = false;
};

std::string check_words(const Words& words);
Plan plan_of(std::uint64_t seed, const Words& words);
std::vector<std::pair<std::string, bool>> switches_of(const Plan& plan);
std::string to_text(const Plan& plan);
Report run_seed(std::uint64_t seed, const Words& words, TraceSink* sink = nullptr, bool remember_hashes = false);

}  // namespace sd::sim::store
