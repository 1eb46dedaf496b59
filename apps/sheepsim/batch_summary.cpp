#include "batch_summary.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "sim/protection/counts.hpp"
#include "sim/request.hpp"
#include "sim/words.hpp"

namespace sd::sim {

namespace {

// The switches of a plan with two clusters that are faults, and the events that show their effect.
struct PlannedFault {
  std::string_view name;
  std::vector<protection::Count> events;
};
const PlannedFault planned_faults[] = {
    {"jumping_clocks", {protection::Count::clock_jumps}},
    {"link_faults", {protection::Count::link_messages_lost, protection::Count::link_messages_late}},
    {"corruption", {protection::Count::link_messages_corrupted}},
    {"full_target", {protection::Count::refusals_by_full_target}},
    {"damage", {protection::Count::copies_damaged, protection::Count::originals_damaged}},
    {"archive_damage", {protection::Count::archive_files_damaged}}};

}  // namespace

void BatchSummary::add(const Report& report) {
  if (report.outcome == Outcome::skipped) {
    ++skipped_;
    return;
  }
  faults_.add_seeds(1);
  for (std::size_t i = 0; i < std::size(fault_names); ++i) faults_.add_strikes(fault_names[i], report.struck >> i & 1);
  faults_.add_strikes("upgrade", report.upgraded);
  faults_.add_strikes("raised_level", report.level_raised);
  if (report.counts.empty()) return;
  const auto happened = [&](protection::Count event) { return report.counts[static_cast<std::size_t>(event)] > 0; };
  for (const auto& [name, events] : planned_faults) faults_.add_strikes(name, std::ranges::any_of(events, happened));
}

runs::Words BatchSummary::forced_by(const std::vector<std::string>& words) const {
  const Request request(forced_words(words));
  runs::Words names;
  for (const Feature* row : request.on)
    if (row->fault() != 0 || row->name == "upgrade") names.emplace_back(row->name);
  if (request.number("upgrade") == static_cast<std::uint64_t>(Config::Upgrade::ahead))
    names.emplace_back("raised_level");
  for (const PlannedFault& fault : planned_faults)
    if (simulator_ == SimulatorId::protection && request.number(fault.name) == 1u) names.emplace_back(fault.name);
  return names;
}

Outcome BatchSummary::print(const std::vector<std::string>& words) const {
  if (skipped_ > 0) fmt::print("{} seeds skipped, because they cannot have what the words ask for\n", skipped_);
  if (counted() == 0) return Outcome::skipped;
  const bool has_fault_classes = simulator_ == SimulatorId::cluster || simulator_ == SimulatorId::protection;
  return !has_fault_classes || faults_.print(forced_by(words)) ? Outcome::ok : Outcome::liveness;
}

}  // namespace sd::sim
