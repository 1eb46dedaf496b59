// What a seed draws for a run of incidents.
#pragma once
#include "core/base/level.hpp"
#include "sim/switches.hpp"

namespace sd::sim::incidents {

struct Plan {
  // The cluster.
  bool coded = false, extents = false, shards = false, keys = false;
  bool spare = false;    // objects survive two losses, so a node can be sidelined
  bool large = false;    // it has a node more than its objects need
  bool gateway = false;  // a further node stores nothing, and all incidents are those of gateway.cpp
  bool drives = false;   // nodes have several, and the incidents are those of drives.cpp, and a few others
  bool jobs = false;     // VDIs follow their guests, and the incidents are those of jobs.cpp
  // The incidents, in random order.
  bool slow_drive = false, slow_drives = false, slow_link = false, cut_link = false, bulk = false, neighbour = false;
  bool stops = false, cold_start = false, silence = false, absence = false, scrub = false;
  bool journal = false, image = false, parity = false, crash_loop = false, last_copy = false;
  // These follow, since the others do not expect what they leave behind.
  bool lost_block = false, spread = false, forced = false, short_log = false;

  std::uint32_t nodes = 0;
  bool detours = false;
  Level release = newest_level;
};

std::string check_words(const Words& words);
Plan plan_of(std::uint64_t seed, const Words& words);
std::vector<std::pair<std::string, bool>> switches_of(const Plan& plan);
std::string to_text(const Plan& plan);

}  // namespace sd::sim::incidents
