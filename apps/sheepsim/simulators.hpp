// The simulators that sheepsim contains, behind one interface.
#pragma once
#include <span>
#include <string>
#include <vector>

#include "sim/world.hpp"

namespace sd::sim {

enum class SimulatorId : std::uint8_t {
  cluster,
  protection,
  disasters,
  io_path,
  store,
  cluster_log,
  replicas,
  incidents,
  streams,
  verdicts
};

struct SimulatorInfo {
  using Words = std::vector<std::string>;
  using Switches = std::vector<std::pair<std::string, bool>>;

  SimulatorId id;
  std::string_view name;  // in saved runs, and as an option
  std::string_view help;
  unsigned search_percent;  // its share of the CPU time of a search
  Report (*run)(std::uint64_t seed, const Words&, TraceSink*, bool remember_hashes);
  std::string (*check_words)(const Words&);                   // what is wrong with them; empty if nothing
  std::string (*describe)(std::uint64_t seed, const Words&);  // empty if the seed is skipped
  Switches (*switches)(std::uint64_t seed, const Words&);     // null: its words are not only switches
};

std::span<const SimulatorInfo> simulators();
const SimulatorInfo& info_of(SimulatorId id);
const SimulatorInfo* find_simulator(std::string_view name);

}  // namespace sd::sim
