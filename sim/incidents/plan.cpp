#include "sim/incidents/plan.hpp"

#include <algorithm>
#include <array>

#include "core/base/random.hpp"

namespace sd::sim::incidents {

using Row = Switch<Plan>;
constexpr std::array rows{Row{"coded", &Plan::coded, 28},
                          Row{"extents", &Plan::extents, 15},
                          Row{"shards", &Plan::shards, 15},
                          Row{"keys", &Plan::keys, 5},
                          Row{"spare", &Plan::spare, 55},
                          Row{"large", &Plan::large, 30},
                          Row{"gateway", &Plan::gateway, 22},
                          Row{"drives", &Plan::drives, 27},
                          Row{"jobs", &Plan::jobs, 22},
                          Row{"slow_drive", &Plan::slow_drive, 30},
                          Row{"slow_drives", &Plan::slow_drives, 10},
                          Row{"slow_link", &Plan::slow_link, 30},
                          Row{"cut_link", &Plan::cut_link, 45},
                          Row{"bulk", &Plan::bulk, 25},
                          Row{"neighbour", &Plan::neighbour, 20},
                          Row{"stops", &Plan::stops, 42},
                          Row{"cold_start", &Plan::cold_start, 40},
                          Row{"silence", &Plan::silence, 25},
                          Row{"absence", &Plan::absence, 22},
                          Row{"scrub", &Plan::scrub, 20},
                          Row{"journal", &Plan::journal, 20},
                          Row{"image", &Plan::image, 12},
                          Row{"parity", &Plan::parity, 50},
                          Row{"crash_loop", &Plan::crash_loop, 20},
                          Row{"last_copy", &Plan::last_copy, 30},
                          Row{"lost_block", &Plan::lost_block, 35},
                          Row{"spread", &Plan::spread, 25},
                          Row{"forced", &Plan::forced, 15},
                          Row{"short_log", &Plan::short_log, 35}};
constexpr Switches<Plan> switches{rows};

std::string check_words(const Words& words) { return switches.check(words); }
std::vector<std::pair<std::string, bool>> switches_of(const Plan& plan) { return switches.values(plan); }

std::string to_text(const Plan& plan) {
  return std::to_string(plan.nodes) + " nodes at level " + std::to_string(plan.release) +
         (plan.detours ? ":" : " without detours:") + switches.text(plan);
}

Plan plan_of(std::uint64_t seed, const Words& words) {
  Random random(~seed);
  const auto below = [&](std::uint32_t bound) { return static_cast<std::uint32_t>(random.below(bound)); };
  Plan plan = switches.draw(below, words);
  plan.drives = plan.drives && !plan.gateway;
  plan.jobs = plan.jobs && !plan.gateway && !plan.drives;
  if (plan.jobs) {
    plan.coded = plan.coded || below(5) == 0;
    plan.large = true;  // the objects of a VDI and of its snapshot are on different nodes
    plan.extents = plan.lost_block = plan.spread = plan.short_log = false;
  }
  plan.last_copy = plan.last_copy && plan.spare && !plan.coded;
  if (plan.drives) {
    constexpr std::array<Level, 7> releases{3, 3, 5, 5, newest_level, newest_level, newest_level};
    plan.release = releases.at(below(releases.size()));
    plan.extents = plan.short_log = false;
    plan.shards = plan.shards && plan.release >= shards_level;
    plan.cold_start = plan.cold_start && plan.release == newest_level;
  }
  plan.nodes = (plan.coded && plan.spare ? 4 : 3) + (plan.large ? 1 + below(3) / 2 : 0);
  if (plan.drives) plan.nodes = std::max(plan.nodes, 4U);  // one of four can take over a vote
  // Sidelining has to get around a cut link by itself, as it must around one that only passes pings.
  plan.detours = !plan.spare || below(5) == 0;
  if (plan.gateway) plan.detours = plan.short_log = false;
  plan.lost_block = plan.lost_block && !plan.coded && !plan.gateway && !plan.drives;
  // Copies must be able to move, and only the comparison at the end of a healthy run judges that.
  plan.spread = plan.spread && !plan.gateway && !plan.drives && (plan.large || (!plan.spare && !plan.coded));
  if (plan.spread) plan.lost_block = plan.short_log = false;
  plan.shards = plan.shards || (plan.gateway && below(3) == 0);
  plan.nodes += plan.gateway ? 1 : 0;
  return plan;
}

}  // namespace sd::sim::incidents
