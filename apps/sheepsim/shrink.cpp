#include "shrink.hpp"

#include <algorithm>

#include "apps/sim_runs/words.hpp"
#include "sim/features.hpp"
#include "sim/protection/run.hpp"
#include "sim/words.hpp"

namespace sd::sim {

namespace {

// A cluster that is too small for its faults fails without any bug.
bool outgrows_its_cluster(const Config& before, const Config& after) {
  return std::ranges::any_of(features(), [&](const Feature& row) {
    return row.in(after) && row.needs && row.needs(before) && !row.needs(after);
  });
}

}  // namespace

std::vector<runs::Words> cluster_reductions(const runs::Run& run) {
  const runs::Words& words = run.words;
  std::vector<runs::Words> smaller;
  const auto try_value = [&](const std::string& key, std::uint64_t least) {
    const std::string value = runs::value_of(words, key);
    if (!value.empty() && value != std::to_string(least))
      smaller.push_back(runs::with(words, key, std::to_string(least)));
  };
  runs::add_shorter_lists(words, "faults", smaller);
  for (const Feature& feature : features())
    if (!feature.name.empty() && feature.fault() == 0) try_value(std::string(feature.name), feature.off_value);
  try_value("all_commands", 0);
  const auto is_weight = [](const std::string& word) { return word.starts_with("w_") && !word.ends_with("=0"); };
  if (std::ranges::count_if(words, is_weight) > 1)
    for (const std::string_view op : op_names) try_value("w_" + std::string(op), 0);
  if (runs::value_of(words, "regions").contains(',')) runs::add_shorter_lists(words, "regions", smaller);
  for (const char* key : {"gateways", "final_power"}) runs::add_smaller_number(words, key, 0, smaller);
  for (const char* key : {"nodes", "guests", "vdis", "copies", "depth", "ops"})
    runs::add_smaller_number(words, key, 1, smaller);
  runs::add_smaller_number(words, "chaos", milliseconds(200), smaller);
  const auto before = config_of(run.seed, words);
  std::erase_if(smaller, [&](const runs::Words& variant) {
    const auto after = config_of(run.seed, variant);
    return !before || !after || outgrows_its_cluster(*before, *after);
  });
  return smaller;
}

// The words do not describe a whole plan, so each variant first fixes the switches and the length as they are.
std::vector<runs::Words> protection_reductions(const runs::Run& run) {
  const protection::Plan plan = protection::plan_of(run.seed, run.words);
  runs::Words words = runs::with(run.words, "chaos_ms", std::to_string(plan.chaos / milliseconds(1)));
  for (const auto& [name, on] : protection::switches_of(plan)) words = runs::with(words, name, on ? "1" : "0");
  std::vector<runs::Words> smaller;
  const FaultSet faults = plan.clusters[0].faults | plan.clusters[1].faults;
  if (runs::value_of(words, "faults") != "none") smaller.push_back(runs::with(words, "faults", "none"));
  runs::add_shorter_lists(runs::with(words, "faults", faults_text(faults)), "faults", smaller);
  runs::add_smaller_number(words, "chaos_ms", 500, smaller);
  for (const auto& [name, on] : protection::switches_of(plan))
    if (on) smaller.push_back(runs::with(words, name, "0"));
  return smaller;
}

std::vector<runs::Words> switch_reductions(const SimulatorInfo& simulator, const runs::Run& run) {
  std::vector<runs::Words> smaller;
  for (const auto& [name, on] : simulator.switches(run.seed, run.words))
    if (on) smaller.push_back(runs::with(run.words, name, "0"));
  return smaller;
}

}  // namespace sd::sim
