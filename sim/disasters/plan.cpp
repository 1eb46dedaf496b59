#include "sim/disasters/plan.hpp"

#include <algorithm>
#include <array>

namespace sd::sim::disasters {
namespace planning {

struct Switch {
  std::string_view name;
  bool Plan::* field;
  std::uint32_t percent;
};

constexpr std::array switches{Switch{"coded", &Plan::coded, 35},
                              Switch{"drives", &Plan::drives, 50},
                              Switch{"extents", &Plan::extents, 40},
                              Switch{"shards", &Plan::shards, 15},
                              Switch{"snapshots", &Plan::snapshots, 50},
                              Switch{"conversions", &Plan::conversions, 20},
                              Switch{"full_drives", &Plan::full_drives, 30},
                              Switch{"restarts", &Plan::restarts, 40},
                              Switch{"majority", &Plan::majority, 25},
                              Switch{"directories", &Plan::directories, 12},
                              Switch{"returns", &Plan::returns, 70},
                              Switch{"twice", &Plan::twice, 30},
                              Switch{"hasty", &Plan::hasty, 70},
                              Switch{"huge", &Plan::huge, 5},
                              Switch{"trims", &Plan::trims, 35},
                              Switch{"mirror", &Plan::mirror, 8}};

std::string word_of(const Switch& each, bool on) { return std::string(each.name) + (on ? "=1" : "=0"); }

}  // namespace planning

std::string check_words(const Words& words) {
  for (const std::string& word : words)
    if (std::ranges::none_of(planning::switches, [&](const auto& each) {
          return word == word_of(each, false) || word == word_of(each, true);
        }))
      return "not understood: " + word;
  return {};
}

Plan draw_plan(Decisions& decisions, const Words& words) {
  const auto below = [&](std::uint32_t bound) {
    return static_cast<std::uint32_t>(decisions.choose(Site::operate, bound));
  };
  Plan plan;
  for (const planning::Switch& each : planning::switches) {
    plan.*each.field = below(100) < each.percent;
    for (const std::string& word : words)
      if (word == word_of(each, false) || word == word_of(each, true)) plan.*each.field = word.back() == '1';
  }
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

std::vector<std::pair<std::string, bool>> switches_of(const Plan& plan) {
  std::vector<std::pair<std::string, bool>> all;
  all.reserve(planning::switches.size());
  for (const planning::Switch& each : planning::switches) all.emplace_back(each.name, plan.*each.field);
  return all;
}

std::string to_text(const Plan& plan) {
  const Config& config = plan.cluster;
  std::string text = std::to_string(config.nodes) + " nodes with " + std::to_string(config.disks) + " drives, " +
                     std::to_string(config.data_strips) + ":" + std::to_string(config.copies - 1) + ", grace " +
                     std::to_string(config.grace_ms) + " ms:";
  for (const planning::Switch& each : planning::switches) text += " " + word_of(each, plan.*each.field);
  return text;
}

}  // namespace sd::sim::disasters
