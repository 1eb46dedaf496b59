// What a seed of the log's simulator does. Each switch adds the commands of one feature.
#pragma once
#include "sim/switches.hpp"

namespace sd::sim::cluster_log {

struct Plan {
  bool members = false, sidelining = false, pools = false, disasters = false;
  bool snapshots = false, conversions = false, locks = false, groups = false, notes = false;
  bool schedules = false, trash = false, mirror = false;
  bool old_level = false;  // the nodes begin with the previous release
  bool jumping_clocks = false;
};

std::string check_words(const Words& words);
Plan plan_of(std::uint64_t seed, const Words& words);
std::vector<std::pair<std::string, bool>> switches_of(const Plan& plan);
std::string to_text(const Plan& plan);

}  // namespace sd::sim::cluster_log
