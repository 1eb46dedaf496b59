#include "sim/protection/plan.hpp"

#include <algorithm>

#include "core/cluster/mirrors.hpp"
#include "sim/request.hpp"

namespace sd::sim::protection {

namespace {

// A dense run has one or two topics, which decide how likely each switch is.
namespace topic {
enum : std::uint8_t { groups = 1, clocks = 2, backups = 4, transfers = 8, roles = 16, repairs = 32, conversions = 64 };
constexpr unsigned count = 7, all = (1U << count) - 1;
}  // namespace topic

struct Switch {
  std::string_view name;
  bool Plan::* flag;
  std::uint64_t percent;                 // of the runs that are not dense
  unsigned mostly_in = 0, often_in = 0;  // topics
};
constexpr Switch switches[] = {
    {"dense", &Plan::dense, 0},
    {"small", &Plan::small, 0, topic::all},
    {"disks", &Plan::disks, 30},
    {"trims", &Plan::trims, 50, topic::groups | topic::backups, topic::transfers},
    {"unaligned", &Plan::unaligned, 25, topic::transfers},
    {"idle_vdis", &Plan::idle_vdis, 10, topic::backups, topic::repairs},
    {"lagging_logs", &Plan::lagging_logs, 60, topic::groups},
    {"skewed_clocks", &Plan::skewed_clocks, 50, topic::clocks},
    {"jumping_clocks", &Plan::jumping_clocks, 40, topic::clocks},
    {"link_faults", &Plan::link_faults, 60, topic::transfers, topic::roles | topic::repairs},
    {"corruption", &Plan::corruption, 25, topic::transfers},
    {"target_outages", &Plan::target_outages, 15, 0, topic::transfers},
    {"full_target", &Plan::full_target, 15},
    {"rollbacks", &Plan::rollbacks, 50, topic::groups, topic::repairs},
    {"deletions", &Plan::deletions, 50, topic::clocks},
    {"resizes", &Plan::resizes, 30, topic::transfers},
    {"conversions", &Plan::conversions, 20, topic::conversions},
    {"acls", &Plan::acls, 15},
    {"flattens", &Plan::flattens, 20},
    {"member_changes", &Plan::member_changes, 25, topic::roles, topic::repairs},
    {"schedules", &Plan::schedules, 50, topic::clocks},
    {"backups", &Plan::backups, 25, topic::backups},
    {"switch_overs", &Plan::switch_overs, 50, topic::roles, topic::repairs},
    {"forced_promotions", &Plan::forced_promotions, 35, topic::roles, topic::repairs},
    {"clones", &Plan::clones, 30, topic::transfers, topic::roles},
    {"damage", &Plan::damage, 20, topic::repairs | topic::conversions, topic::roles},
    {"archive_damage", &Plan::archive_damage, 50, topic::backups},
};

using enum FaultClass;
constexpr FaultClass cluster_faults[] = {
    kill,      power,       power_all,  stop,        partition,    one_way,       bridge, reset, slow_net, pause,
    slow_disk, leader_pair, lone_owner, late_writes, lone_witness, dark_takeover, narrow, stall, slow_node};

// Up to two classes. A power loss of the whole cluster is the only test of durability, so it is the most likely one.
FaultSet draw_few_faults(Decisions& decisions) {
  FaultSet faults = decisions.chance(Site::config, 1, 8) ? bit(power_all) : 0;
  if (decisions.chance(Site::config, 1, 4))
    faults |= bit(cluster_faults[decisions.choose(Site::config, std::size(cluster_faults))]);
  return faults;
}

Config draw_cluster(Decisions& decisions, const Plan& plan) {
  const auto below = [&](std::uint32_t bound) {
    return static_cast<std::uint32_t>(decisions.choose(Site::config, bound));
  };
  Config config;
  config.vdis = 0;
  config.nodes = config.zones = plan.dense ? 3 : 3 + below(3);
  config.copies = below(4) == 0 ? 3 : 2;
  if (plan.dense && plan.conversions) config.copies = 2;  // three nodes then suffice for an erasure code
  if (config.nodes > config.copies && below(5) == 0) config.data_strips = 2;
  config.journal_bytes = (plan.dense ? 4u : 16u) << 20;
  config.lease = milliseconds(1000 + 500 * below(2));
  config.lease_margin = config.lease / 4;
  config.grace_ms = below(2) == 0 ? 600'000 : below(2000);
  config.check_every = plan.dense ? 64 : 16;
  config.moves = below(3) == 0;
  config.extents = below(4) == 0 && !(plan.dense && plan.damage);  // CopyDamage needs object files
  if (plan.damage && (plan.dense || below(4) != 0))
    config.apply_bytes = 4096;  // CopyDamage cannot reach data in the journal
  config.keys = plan.acls;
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
  if (plan.dense) {
    config.faults = draw_few_faults(decisions);
    config.fault_length = milliseconds(500) << below(2);
  }
  if (plan.disks) {
    config.disks = 2 + below(2);
    if (below(4) != 0) config.faults |= bit(disk_loss);
  }
  if (decisions.chance(Site::shards, 1, plan.dense ? 6 : 3))
    config.shards = 2 + static_cast<std::uint32_t>(decisions.choose(Site::shards, 3));
  return config;
}

// Several times as fast. Only the logs of its shards can lag.
void shrink_to_one_node(Decisions& decisions, const Plan& plan, Config& config) {
  config.nodes = config.zones = config.copies = config.data_strips = 1;
  config.faults &= bit(power_all);
  config.moves = false;
  if (plan.lagging_logs) config.shards = 2 + static_cast<std::uint32_t>(decisions.choose(Site::shards, 2));
}

bool is_valid(const std::string& word) {
  const std::size_t equals = word.find('=');
  if (equals == std::string::npos) return false;
  const std::string key = word.substr(0, equals);
  if (FaultSet faults = 0; key == "faults" && parse_faults(word.substr(equals + 1), faults)) {
    for (const FaultClass fault : cluster_faults) faults &= ~bit(fault);
    return (faults & ~bit(drain) & ~bit(disk_loss)) == 0;
  }
  const auto number = Request({&word, 1}).number(key);
  if (key == "chaos_ms") return number && *number <= UINT32_MAX;
  return number && *number <= 1 && std::ranges::count(switches, key, &Switch::name) > 0;
}

bool loses_drives(const Request& request) { return request.has("faults") && (request.faults() & bit(disk_loss)) != 0; }

void draw_switches(Decisions& decisions, const Request& request, Plan& plan) {
  const bool dense = request.number("dense").value_or(decisions.choose(Site::config, 32)) != 0;
  unsigned chosen = 1u << decisions.seed() % topic::count;  // a short search then meets each
  if (decisions.chance(Site::config, 1, 3)) chosen |= 1u << decisions.choose(Site::config, topic::count);
  for (const Switch& each : switches) {
    const std::uint64_t dense_percent = (each.mostly_in & chosen) != 0 ? 92 : (each.often_in & chosen) != 0 ? 40 : 4;
    plan.*each.flag = decisions.choose(Site::config, 100) < (dense ? dense_percent : each.percent);
  }
  plan.dense = dense;
}

void force_switches(const Request& request, Plan& plan) {
  if (loses_drives(request)) plan.disks = true;
  if (request.number("archive_damage") == 1u) plan.backups = true;
  for (const Switch& each : switches)
    if (const auto value = request.number(each.name)) plan.*each.flag = *value == 1;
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
  if (loses_drives(request) && request.number("disks") == 0u) return "contradictory words: disk_loss needs disks";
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
  draw_switches(decisions, request, plan);
  force_switches(request, plan);
  for (Config& config : plan.clusters) {
    config = draw_cluster(decisions, plan);
    if (request.has("faults")) force_faults(request.faults(), config);
    const bool is_first = &config == &plan.clusters.front();
    const bool needs_nodes = plan.disks || (config.forced_faults & ~bit(power_all)) != 0 ||
                             (plan.conversions && (!is_first || below(8) == 0)) ||
                             (plan.lagging_logs && is_first && below(3) == 0);
    if (plan.small && !needs_nodes) shrink_to_one_node(decisions, plan, config);
  }
  plan.chaos = seconds(plan.dense ? 3 + below(3) : 8 + below(10));
  if (const auto length_ms = request.number("chaos_ms")) plan.chaos = milliseconds(*length_ms);
  plan.mirrored = {"vm0", "vm1"};
  if (plan.member_changes) plan.mirrored.emplace_back("vm2");
  if (plan.deletions || plan.rollbacks) plan.local = {"db0", "db1"};
  // The second region crosses the boundary of a chunk or of an object. Mirrors hash whole objects, so large VDIs
  // make a run slow, but only their transfers can be interrupted within a seeded VDI.
  const std::uint64_t stride =
      below(plan.dense && plan.clones ? 4 : 32) == 0 ? limits::object_size : limits::chunk_size;
  plan.region_offsets = {0, stride - std::uint64_t{2} * limits::block_size, stride + limits::chunk_size / 4};
  plan.write_gap = milliseconds(plan.dense ? 50 : 100) << below(4);
  plan.trash_keep_s = below(2) == 0 ? 0 : 2 + below(plan.dense ? 2 : 5);
  plan.mirror_every_s = plan.dense ? 1 : 1 + below(4);
  plan.mirror_rate = below(plan.dense ? 8 : 3) == 0 ? 65'536u << below(3) : 0;
  // A verification stops at a VDI that is being converted, before any repair.
  const bool verifies_often = below(plan.conversions ? 8 : 2) == 0;
  plan.verify_every_s = !verifies_often ? cluster::default_verify_every_s : 1 + below(plan.dense ? 3 : 11);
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
