#include "sim/disasters/plan.hpp"

#include <algorithm>
#include <array>

namespace sd::sim::disasters {
namespace planning {

using Row = Switch<Plan>;
constexpr std::array rows{Row{"coded", &Plan::coded, 35},
                          Row{"drives", &Plan::drives, 50},
                          Row{"extents", &Plan::extents, 40},
                          Row{"shards", &Plan::shards, 15},
                          Row{"snapshots", &Plan::snapshots, 50},
                          Row{"conversions", &Plan::conversions, 20},
                          Row{"full_drives", &Plan::full_drives, 30},
                          Row{"restarts", &Plan::restarts, 40},
                          Row{"majority", &Plan::majority, 25},
                          Row{"directories", &Plan::directories, 12},
                          Row{"returns", &Plan::returns, 70},
                          Row{"twice", &Plan::twice, 30},
                          Row{"hasty", &Plan::hasty, 70},
                          Row{"huge", &Plan::huge, 2},
                          Row{"trims", &Plan::trims, 35},
                          Row{"mirror", &Plan::mirror, 8}};
constexpr Switches<Plan> switches{rows};

}  // namespace planning

std::string check_words(const Words& words) { return planning::switches.check(words); }

Plan draw_plan(Decisions& decisions, const Words& words) {
  const auto below = [&](std::uint32_t bound) {
    return static_cast<std::uint32_t>(decisions.choose(Site::operate, bound));
  };
  Plan plan = planning::switches.draw(below, words);
  plan.huge = plan.huge && !plan.mirror && !plan.conversions;
  plan.objects = plan.mirror ? 3 + below(2) : 4 + below(5);
  Config& config = plan.cluster;
  config.scripted = config.measures = true;
  config.crowds_drives = false;
  config.vdis = 0;
  config.data_strips = plan.coded ? 2 + below(4) / 3 : 1;
  config.copies = plan.coded ? 2 + below(4) / 3 : std::array{1U, 2U, 2U, 2U, 3U}[below(5)];
  config.disks = plan.drives || plan.directories ? 2 + below(2) : 1;
  // Without `majority`, enough voters must be left when one node more than the redundancy allows is lost.
  const std::uint32_t least = plan.drives || plan.directories ? 1
                              : plan.majority                 ? 3
                                                              : 2 * std::min(config.copies, 2U) + 1;
  config.zones = config.nodes = std::max(least, config.strips()) + below(2);
  config.extents = plan.extents;
  config.extent_spare_bytes = 24U << 20;
  config.shards = plan.shards ? 2 : 1;
  config.baselines = below(3) == 0;
  config.lease = seconds(1);
  config.lease_margin = milliseconds(250);
  config.grace_ms = std::array{0U, 3000U, 600'000U}[below(3)];
  return plan;
}

std::vector<std::pair<std::string, bool>> switches_of(const Plan& plan) { return planning::switches.values(plan); }

std::string to_text(const Plan& plan) {
  const Config& config = plan.cluster;
  const std::string text = std::to_string(config.nodes) + " nodes with " + std::to_string(config.disks) + " drives, " +
                           std::to_string(config.data_strips) + ":" + std::to_string(config.copies - 1) + ", grace " +
                           std::to_string(config.grace_ms) + " ms:";
  return text + planning::switches.text(plan);
}

}  // namespace sd::sim::disasters
