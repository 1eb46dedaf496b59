#include "sim/disasters/plan.hpp"

#include <algorithm>
#include <array>
#include <ranges>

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
constexpr std::array dense_rows{Row{"dense", &Plan::dense, 98},
                                Row{"indexes", &Plan::indexes, 40},
                                Row{"late_recovery", &Plan::late_recovery, 25},
                                Row{"rebuilds", &Plan::rebuilds, 5},
                                Row{"salvages", &Plan::salvages, 10},
                                Row{"wide", &Plan::wide, 10},
                                Row{"mild", &Plan::mild, 0}};
constexpr auto all_rows = [] {
  std::array<Row, rows.size() + dense_rows.size()> all{};
  std::ranges::copy(dense_rows, std::ranges::copy(rows, all.begin()).out);
  return all;
}();
constexpr Switches<Plan> switches{all_rows};

// Most dense runs have one topic: switches that need each other. The seed draws the others. A topic that is listed
// twice is twice as likely.
constexpr std::string_view plain =
    "majority=0 directories=0 full_drives=0 mirror=0 twice=0 coded=0 drives=0 conversions=0 hasty=1 returns=1 ";
constexpr std::array topics{
    "indexes=1 snapshots=1 trims=1 salvages=0",
    "indexes=1 snapshots=1 trims=1 salvages=0 wide=0",
    "indexes=1 snapshots=0 trims=1 salvages=0",
    "indexes=1 snapshots=1 twice=1 salvages=0 wide=0 extents=0",
    "indexes=1 snapshots=1 trims=0 coded=1 wide=1 returns=0",
    "majority=1 snapshots=0 trims=1 salvages=0 wide=0 late_recovery=0",
    "indexes=0 snapshots=0 trims=0 twice=1 salvages=1 wide=0",
    "indexes=0 snapshots=0 trims=0 twice=1 salvages=1 coded=1 drives=1 late_recovery=0",
    "indexes=0 snapshots=0 trims=0 full_drives=1 extents=0 wide=0 returns=0",
    "indexes=0 snapshots=0 trims=0 full_drives=1 extents=0 wide=0 drives=1 salvages=0",
    "indexes=0 snapshots=0 trims=0 drives=1 late_recovery=1 restarts=1 wide=0",
    "indexes=0 snapshots=0 trims=0 drives=1 late_recovery=1 restarts=1 wide=0",
    "indexes=0 snapshots=0 trims=0 rebuilds=1",
    "majority=1 snapshots=0 trims=1 salvages=0 wide=0",
    "mild=1 snapshots=0 trims=0 late_recovery=1 restarts=0 wide=0",
    "indexes=0 snapshots=1 conversions=1",
    "indexes=0 mirror=1 returns=0 wide=0",
};

Words words_of_topic(std::uint64_t number) {
  if (number >= topics.size()) return {};
  const std::string text = std::string(plain) + topics[number];
  Words words;
  for (const auto word : std::views::split(text, ' ')) words.emplace_back(word.begin(), word.end());
  return words;
}

std::uint32_t draw_copies(const Plan& plan, const auto& below) {
  if (below(plan.majority && !plan.coded ? 2 : 24) == 0) return 3;
  return plan.coded || plan.mild || below(24) != 0 ? 2 : 1;
}

std::uint32_t draw_drives(const Plan& plan, const auto& below) {
  if (!plan.drives && !plan.directories) return 1;
  const std::uint32_t usual = below(6) == 0 ? 2 : 3;
  return (plan.rebuilds || (plan.full_drives && plan.drives)) && below(4) != 0 ? 2 : usual;
}

// Few nodes store data, so that a failure meets most objects. Gateways keep the majority.
void draw_nodes(Plan& plan, const auto& below) {
  Config& config = plan.cluster;
  const std::uint32_t needed = plan.twice || plan.mild || plan.indexes ? 1 : 0;
  const std::uint32_t storing = std::max(config.strips(), 2U) + (plan.wide ? 2 + below(2) : needed + below(4) / 3);
  std::uint32_t voters = 1;
  if (!plan.directories) voters = plan.majority || (plan.drives && !plan.rebuilds && below(4) != 0) ? 3 : 5;
  config.zones = config.nodes = std::max(storing, voters);
  config.gateways = plan.majority ? 0 : config.nodes - storing;
}

void make_dense(Plan& plan, const auto& below) {
  if (plan.mild) plan.majority = plan.directories = plan.full_drives = plan.rebuilds = false;
  plan.drives = plan.drives || plan.mild || plan.rebuilds;
  plan.untouched = plan.indexes && !plan.mirror ? 3 : 0;
  plan.objects = plan.mirror ? 2 : plan.untouched + (plan.indexes ? 1 : 4) + below(5);
  Config& config = plan.cluster;
  config.data_strips = plan.coded ? 2 + below(8) / 7 : 1;
  config.copies = draw_copies(plan, below);
  config.disks = draw_drives(plan, below);
  draw_nodes(plan, below);
  config.grace_ms = below(8) == 0 ? 1000 * below(3) : 600'000;
  config.trims = below(4) != 0;
  config.journal_bytes = 1U << 20;
  config.lease = milliseconds(600);
  config.lease_margin = milliseconds(100);
}

}  // namespace planning

std::string check_words(const Words& words) { return planning::switches.check(words); }

Plan draw_plan(Decisions& decisions, const Words& words) {
  const auto below = [&](std::uint32_t bound) {
    return static_cast<std::uint32_t>(decisions.choose(Site::operate, bound));
  };
  const auto dense_below = [&](std::uint32_t bound) {
    return static_cast<std::uint32_t>(decisions.choose(Site::config, bound));
  };
  Words wishes = planning::words_of_topic(dense_below(planning::topics.size() + 2));
  if (dense_below(8) == 0) wishes.emplace_back("huge=1");
  wishes.insert(wishes.end(), words.begin(), words.end());
  Plan plan = planning::switches.draw(dense_below, wishes);
  if (!plan.dense) plan = Switches<Plan>{planning::rows}.draw(below, words);
  plan.huge = plan.huge && !plan.mirror && !plan.conversions && !(plan.dense && plan.snapshots);  // too slow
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
  if (plan.dense) planning::make_dense(plan, below);
  return plan;
}

std::vector<std::pair<std::string, bool>> switches_of(const Plan& plan) { return planning::switches.values(plan); }

std::string to_text(const Plan& plan) {
  const Config& config = plan.cluster;
  const std::string text = std::to_string(config.nodes) + " nodes, " + std::to_string(config.nodes - config.gateways) +
                           " with " + std::to_string(config.disks) + " drives, " + std::to_string(config.data_strips) +
                           ":" + std::to_string(config.copies - 1) + ", grace " + std::to_string(config.grace_ms) +
                           " ms:";
  return text + planning::switches.text(plan);
}

}  // namespace sd::sim::disasters
