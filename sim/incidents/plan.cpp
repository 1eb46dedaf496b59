#include "sim/incidents/plan.hpp"

#include <array>

#include "core/base/random.hpp"

namespace sd::sim::incidents {

using Row = Switch<Plan>;
constexpr std::array rows{Row{"coded", &Plan::coded, 28},
                          Row{"extents", &Plan::extents, 15},
                          Row{"shards", &Plan::shards, 15},
                          Row{"keys", &Plan::keys, 5},
                          Row{"spare", &Plan::spare, 55},
                          Row{"large", &Plan::large, 25},
                          Row{"gateway", &Plan::gateway, 28},
                          Row{"slow_drive", &Plan::slow_drive, 30},
                          Row{"slow_drives", &Plan::slow_drives, 10},
                          Row{"slow_link", &Plan::slow_link, 30},
                          Row{"cut_link", &Plan::cut_link, 45},
                          Row{"bulk", &Plan::bulk, 12},
                          Row{"neighbour", &Plan::neighbour, 15},
                          Row{"stops", &Plan::stops, 35},
                          Row{"cold_start", &Plan::cold_start, 25},
                          Row{"silence", &Plan::silence, 15},
                          Row{"absence", &Plan::absence, 15},
                          Row{"scrub", &Plan::scrub, 10},
                          Row{"journal", &Plan::journal, 15},
                          Row{"image", &Plan::image, 12},
                          Row{"parity", &Plan::parity, 25},
                          Row{"short_log", &Plan::short_log, 25}};
constexpr Switches<Plan> switches{rows};

std::string check_words(const Words& words) { return switches.check(words); }
std::vector<std::pair<std::string, bool>> switches_of(const Plan& plan) { return switches.values(plan); }

std::string to_text(const Plan& plan) {
  return std::to_string(plan.nodes) + (plan.detours ? " nodes:" : " nodes without detours:") + switches.text(plan);
}

Plan plan_of(std::uint64_t seed, const Words& words) {
  Random random(~seed);
  const auto below = [&](std::uint32_t bound) { return static_cast<std::uint32_t>(random.below(bound)); };
  Plan plan = switches.draw(below, words);
  plan.nodes = (plan.coded && plan.spare ? 4 : 3) + (plan.large ? 1 + below(2) : 0);
  // Sidelining has to get around a cut link by itself, as it must around one that only passes pings.
  plan.detours = !plan.spare || below(3) == 0;
  if (plan.gateway) plan.detours = plan.short_log = false;
  plan.shards = plan.shards || (plan.gateway && below(3) == 0);
  plan.nodes += plan.gateway ? 1 : 0;
  return plan;
}

}  // namespace sd::sim::incidents
