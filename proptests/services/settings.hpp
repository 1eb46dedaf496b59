// The parts of a run that words can set: nodes=N, bursts=N, and faults=NAMES or none. The seed draws the others.
#pragma once
#include <expected>

#include "apps/sim_runs/saved_run.hpp"

namespace sd::servicesim {

struct Settings {
  std::optional<unsigned> nodes{};
  unsigned bursts = 8;  // of requests; faults begin with the second
  std::optional<runs::Words> faults{};
};

std::expected<Settings, std::string> parse_settings(const runs::Words& words);
runs::Words to_words(const Settings& settings);

}  // namespace sd::servicesim
