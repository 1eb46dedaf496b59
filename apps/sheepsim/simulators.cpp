#include "simulators.hpp"

#include <algorithm>

#include "memory_archive.hpp"
#include "sim/cluster_log/run.hpp"
#include "sim/disasters/run.hpp"
#include "sim/io_path/run.hpp"
#include "sim/protection/run.hpp"
#include "sim/replicas/run.hpp"
#include "sim/store/run.hpp"
#include "sim/words.hpp"

namespace sd::sim {

namespace simulator_table {

using Words = SimulatorInfo::Words;

// A misspelt word must not pass for a test of what it names.
std::string check_cluster_words(const Words& words) {
  for (const std::string& word : words)
    if (!is_understood(word)) return "not understood: " + word;
  const std::string why = contradiction(words);
  return why.empty() ? "" : "contradictory words: " + why;
}

std::string describe_cluster(std::uint64_t seed, const Words& words) {
  const auto config = config_of(seed, words);
  return config ? to_text(*config) : "";
}

template <auto run>
Report with_archive(std::uint64_t seed, const Words& words, TraceSink* sink, bool remember_hashes) {
  return run(seed, words, make_memory_archive, sink, remember_hashes);
}

template <auto plan_of>
std::string describe_plan(std::uint64_t seed, const Words& words) {
  return to_text(plan_of(seed, words));
}

template <auto plan_of>
SimulatorInfo::Switches switches(std::uint64_t seed, const Words& words) {
  return switches_of(plan_of(seed, words));
}

constexpr SimulatorInfo rows[] = {
    {SimulatorId::cluster, "cluster", 45, run_seed, check_cluster_words, describe_cluster, nullptr},
    {SimulatorId::protection, "protection", 10, with_archive<protection::run_seed>, protection::check_words,
     describe_plan<protection::plan_of>, switches<protection::plan_of>},
    {SimulatorId::disasters, "disasters", 12, with_archive<disasters::run_seed>, disasters::check_words,
     describe_plan<disasters::plan_of>, switches<disasters::plan_of>},
    {SimulatorId::io_path, "io-path", 25, io_path::run_seed, io_path::check_words, describe_plan<io_path::plan_of>,
     switches<io_path::plan_of>},
    {SimulatorId::store, "store", 3, store::run_seed, store::check_words, describe_plan<store::plan_of>,
     switches<store::plan_of>},
    {SimulatorId::cluster_log, "cluster-log", 5, cluster_log::run_seed, cluster_log::check_words,
     describe_plan<cluster_log::plan_of>, switches<cluster_log::plan_of>},
    {SimulatorId::replicas, "replicas", 8, replicas::run_seed, replicas::check_words, describe_plan<replicas::plan_of>,
     switches<replicas::plan_of>},
};

}  // namespace simulator_table

std::span<const SimulatorInfo> simulators() { return simulator_table::rows; }

const SimulatorInfo& info_of(SimulatorId id) { return *std::ranges::find(simulators(), id, &SimulatorInfo::id); }

const SimulatorInfo* find_simulator(std::string_view name) {
  const auto found = std::ranges::find(simulators(), name, &SimulatorInfo::name);
  return found == simulators().end() ? nullptr : &*found;
}

}  // namespace sd::sim
