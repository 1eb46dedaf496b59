#include "sim/cluster_log/plan.hpp"

#include <array>

#include "core/base/random.hpp"

namespace sd::sim::cluster_log {

using Row = Switch<Plan>;
constexpr std::array rows{Row{"members", &Plan::members, 50},     Row{"sidelining", &Plan::sidelining, 30},
                          Row{"pools", &Plan::pools, 45},         Row{"disasters", &Plan::disasters, 25},
                          Row{"snapshots", &Plan::snapshots, 45}, Row{"conversions", &Plan::conversions, 40},
                          Row{"locks", &Plan::locks, 30},         Row{"groups", &Plan::groups, 20},
                          Row{"notes", &Plan::notes, 30},         Row{"schedules", &Plan::schedules, 25},
                          Row{"trash", &Plan::trash, 25},         Row{"mirror", &Plan::mirror, 40},
                          Row{"old_level", &Plan::old_level, 15}, Row{"jumping_clocks", &Plan::jumping_clocks, 60}};
constexpr Switches<Plan> switches{rows};

std::string check_words(const Words& words) { return switches.check(words); }
std::vector<std::pair<std::string, bool>> switches_of(const Plan& plan) { return switches.values(plan); }
std::string to_text(const Plan& plan) { return "the log:" + switches.text(plan); }

Plan plan_of(std::uint64_t seed, const Words& words) {
  Random random(~seed);
  return switches.draw([&](std::uint32_t bound) { return random.below(bound); }, words);
}

}  // namespace sd::sim::cluster_log
