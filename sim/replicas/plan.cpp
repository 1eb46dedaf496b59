#include "sim/replicas/plan.hpp"

#include <array>

#include "core/base/random.hpp"

namespace sd::sim::replicas {

using Row = Switch<Plan>;
constexpr std::array rows{Row{"coded", &Plan::coded, 45},
                          Row{"drives", &Plan::drives, 50},
                          Row{"shards", &Plan::shards, 30},
                          Row{"old_level", &Plan::old_level, 30},
                          Row{"wide", &Plan::wide, 10},
                          Row{"little_room", &Plan::little_room, 30},
                          Row{"tight", &Plan::tight, 35},
                          Row{"rot", &Plan::rot, 45},
                          Row{"crashes", &Plan::crashes, 40},
                          Row{"lost_metadata", &Plan::lost_metadata, 40},
                          Row{"lost_writes", &Plan::lost_writes, 35},
                          Row{"lost_drives", &Plan::lost_drives, 15},
                          Row{"removals", &Plan::removals, 45},
                          Row{"impatient", &Plan::impatient, 40},
                          Row{"late", &Plan::late, 75}};
constexpr Switches<Plan> switches{rows};

std::string check_words(const Words& words) { return switches.check(words); }
std::vector<std::pair<std::string, bool>> switches_of(const Plan& plan) { return switches.values(plan); }

std::string to_text(const Plan& plan) {
  return "replicas, level " + std::to_string(plan.level) + ", " + to_string(plan.redundancy) + ", " +
         std::to_string(plan.objects) + " objects:" + switches.text(plan);
}

Plan plan_of(std::uint64_t seed, const Words& words) {
  Random random(~seed);
  Plan plan = switches.draw([&](std::uint32_t bound) { return random.below(bound); }, words);
  plan.drives = plan.drives || plan.lost_drives;
  const Level oldest = plan.shards ? shards_level : plan.tight ? reserve_level : first_level;
  const auto level = static_cast<Level>(oldest + random.below(newest_level - oldest));
  plan.level = plan.old_level ? level : newest_level;
  plan.redundancy = {static_cast<std::uint8_t>(plan.coded ? 2 : 1),
                     static_cast<std::uint8_t>(random.below(3) == 0 ? 1 : 2)};
  plan.objects = static_cast<std::uint32_t>(1 + random.below(3)) + (plan.tight ? 1 : 0);
  return plan;
}

}  // namespace sd::sim::replicas
