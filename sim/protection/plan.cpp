#include "sim/protection/plan.hpp"

#include <algorithm>

#include "core/cluster/mirrors.hpp"
#include "sim/request.hpp"

namespace sd::sim::protection {

namespace {

struct Switch {
  std::string_view name;
  bool Plan::* flag;
  std::uint64_t percent;
};
constexpr Switch switches[] = {
    {"trims", &Plan::trims, 50},
    {"unaligned", &Plan::unaligned, 25},
    {"lagging_logs", &Plan::lagging_logs, 60},
    {"skewed_clocks", &Plan::skewed_clocks, 50},
    {"jumping_clocks", &Plan::jumping_clocks, 40},
    {"link_faults", &Plan::link_faults, 60},
    {"corruption", &Plan::corruption, 25},
    {"full_target", &Plan::full_target, 15},
    {"rollbacks", &Plan::rollbacks, 50},
    {"deletions", &Plan::deletions, 50},
    {"resizes", &Plan::resizes, 30},
    {"conversions", &Plan::conversions, 20},
    {"acls", &Plan::acls, 15},
    {"flattens", &Plan::flattens, 20},
    {"member_changes", &Plan::member_changes, 25},
    {"schedules", &Plan::schedules, 50},
    {"backups", &Plan::backups, 25},
    {"switch_overs", &Plan::switch_overs, 50},
    {"forced_promotions", &Plan::forced_promotions, 35},
    {"clones", &Plan::clones, 30},
    {"damage", &Plan::damage, 20},
    {"archive_damage", &Plan::archive_damage, 50},
};

// These would bring a damaged copy into use.
constexpr std::string_view excluded_by_damage[] = {"forced_promotions", "rollbacks", "member_changes"};

using enum FaultClass;
constexpr FaultClass cluster_faults[] = {
    kill,      power,       power_all,  stop,        partition,    one_way,       bridge, reset, slow_net, pause,
    slow_disk, leader_pair, lone_owner, late_writes, lone_witness, dark_takeover, narrow, stall, slow_node};

Config draw_cluster(Decisions& decisions) {
  const auto below = [&](std::uint32_t bound) {
    return static_cast<std::uint32_t>(decisions.choose(Site::config, bound));
  };
  Config config;
  config.vdis = 0;
  config.nodes = config.zones = 3 + below(3);
  config.copies = below(4) == 0 ? 3 : 2;
  if (config.nodes > config.copies && below(5) == 0) config.data_strips = 2;
  config.journal_bytes = 16u << 20;
  config.lease = milliseconds(1000 + 500 * below(2));
  config.lease_margin = config.lease / 4;
  config.grace_ms = below(2) == 0 ? 600'000 : below(2000);
  config.check_every = 16;
  config.moves = below(3) == 0;
  config.extents = below(4) == 0;
  config.trims = below(2) == 0;
  config.network.late_resume = below(4) == 0;
  if (below(4) == 0) config.network.path = {microseconds(10), milliseconds(3), 1'000};
  if (below(4) == 0) config.disk.sync_max = milliseconds(20);

  const std::uint32_t density = below(6);
  for (const FaultClass fault : cluster_faults)
    if (below(8) < density) config.faults |= bit(fault);
  if (config.nodes > config.strips() + 1 && below(3) == 0) config.faults |= bit(drain);
  config.fault_gap = milliseconds(500) << below(3);
  config.fault_length = milliseconds(500) << below(4);
  if (decisions.chance(Site::shards, 1, 3))
    config.shards = 2 + static_cast<std::uint32_t>(decisions.choose(Site::shards, 3));
  return config;
}

bool is_valid(const std::string& word) {
  const std::size_t equals = word.find('=');
  if (equals == std::string::npos) return false;
  const std::string key = word.substr(0, equals);
  if (FaultSet faults = 0; key == "faults" && parse_faults(word.substr(equals + 1), faults)) {
    for (const FaultClass fault : cluster_faults) faults &= ~bit(fault);
    return (faults & ~bit(drain)) == 0;
  }
  const auto number = Request({&word, 1}).number(key);
  if (key == "chaos_ms") return number && *number <= UINT32_MAX;
  return number && *number <= 1 && std::ranges::count(switches, key, &Switch::name) > 0;
}

bool excludes_damage(const Request& request) {
  return std::ranges::any_of(excluded_by_damage, [&](std::string_view name) { return request.number(name) == 1u; });
}

void force_switches(const Request& request, Plan& plan) {
  if (request.number("damage") == 1u) plan.damage = true;
  if (excludes_damage(request)) plan.damage = false;
  if (request.number("archive_damage") == 1u) plan.backups = true;
  for (const Switch& each : switches) {
    if (plan.damage && std::ranges::count(excluded_by_damage, each.name) > 0) plan.*each.flag = false;
    if (const auto value = request.number(each.name)) plan.*each.flag = *value == 1;
  }
  plan.archive_damage = plan.archive_damage && plan.backups;
}

void force_faults(FaultSet faults, Config& config) {
  config.faults = config.forced_faults = faults;
  if ((faults & bit(drain)) != 0) config.nodes = config.zones = std::max(config.nodes, config.strips() + 2);
}

}  // namespace

std::string check_words(const Names& words) {
  if (const auto bad = std::ranges::find_if_not(words, is_valid); bad != words.end()) return "not understood: " + *bad;
  const Request request(words);
  for (const std::string& word : words)
    if (const auto& [key, value] = *request.values.find(word.substr(0, word.find('='))); word != key + "=" + value)
      return "contradictory words: " + word + " contradicts " + key + "=" + value;
  if (request.number("damage") == 1u && excludes_damage(request))
    return "contradictory words: damage excludes forced_promotions, rollbacks and member_changes";
  if (request.number("archive_damage") == 1u && request.number("backups") == 0u)
    return "contradictory words: archive_damage needs backups";
  return "";
}

std::uint32_t Plan::cells_within(std::uint64_t size) const {
  std::uint32_t count = cells;
  while (count > 0 && offset_of(count - 1) >= size) --count;
  return count;
}

Plan draw_plan(Decisions& decisions, const Names& words) {
  const Request request(words);
  const auto below = [&](std::uint32_t bound) {
    return static_cast<std::uint32_t>(decisions.choose(Site::config, bound));
  };
  Plan plan;
  for (Config& config : plan.clusters) config = draw_cluster(decisions);
  for (const Switch& each : switches) plan.*each.flag = below(100) < each.percent;
  force_switches(request, plan);
  for (Config& config : plan.clusters) {
    config.keys = plan.acls;
    if (request.has("faults")) force_faults(request.faults(), config);
  }
  plan.chaos = seconds(8 + below(10));
  if (const auto length_ms = request.number("chaos_ms")) plan.chaos = milliseconds(*length_ms);
  plan.mirrored = {"vm0", "vm1"};
  if (plan.member_changes) plan.mirrored.emplace_back("vm2");
  if (plan.deletions || plan.rollbacks) plan.local = {"db0", "db1"};
  // The second region crosses the boundary of a chunk or of an object. Mirrors hash whole objects, so large VDIs
  // make a run slow.
  const std::uint64_t stride = below(16) == 0 ? limits::object_size : limits::chunk_size;
  plan.region_offsets = {0, stride - std::uint64_t{2} * limits::block_size, stride + limits::chunk_size / 4};
  plan.write_gap = milliseconds(100) << below(4);
  plan.trash_keep_s = below(2) == 0 ? 0 : 2 + below(5);
  plan.mirror_every_s = 1 + below(4);
  plan.mirror_rate = below(3) == 0 ? 65'536u << below(3) : 0;
  plan.verify_every_s = below(2) == 0 ? cluster::default_verify_every_s : 2 + below(10);
  return plan;
}

std::vector<std::pair<std::string, bool>> switches_of(const Plan& plan) {
  std::vector<std::pair<std::string, bool>> all;
  for (const Switch& each : switches) all.emplace_back(each.name, plan.*each.flag);
  return all;
}

std::string to_text(const Plan& plan) {
  std::string text;
  for (const Config& config : plan.clusters) {
    text += std::to_string(config.nodes) + " nodes, redundancy " + std::to_string(config.data_strips) + "+" +
            std::to_string(config.copies - 1) + ", faults:";
    for (std::size_t i = 0; i < std::size(fault_names); ++i)
      if (config.faults >> i & 1) text.append(" ").append(fault_names[i]);
    text += " | ";
  }
  text += "VDIs of " + std::to_string(plan.vdi_size() >> 10) + " KB, mirrored every " +
          std::to_string(plan.mirror_every_s) + " s, rate limit " + std::to_string(plan.mirror_rate) + " |";
  for (const Switch& each : switches)
    if (plan.*each.flag) text.append(" ").append(each.name);
  return text;
}

}  // namespace sd::sim::protection
