#include "simulators.hpp"

#include <algorithm>

#include "memory_archive.hpp"
#include "sim/cluster_log/run.hpp"
#include "sim/disasters/run.hpp"
#include "sim/incidents/run.hpp"
#include "sim/io_path/run.hpp"
#include "sim/protection/run.hpp"
#include "sim/replicas/run.hpp"
#include "sim/store/run.hpp"
#include "sim/streams/run.hpp"
#include "sim/verdicts/run.hpp"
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
    {SimulatorId::cluster, "cluster",
     "run one cluster: the default, except that --search and --measure use all simulators", 15, run_seed,
     check_cluster_words, describe_cluster, nullptr},
    {SimulatorId::protection, "protection", "run two clusters with a mirror, groups, schedules and the trash", 9,
     with_archive<protection::run_seed>, protection::check_words, describe_plan<protection::plan_of>,
     switches<protection::plan_of>},
    {SimulatorId::disasters, "disasters", "exceed the redundancy, and let an operator follow the advice", 13,
     with_archive<disasters::run_seed>, disasters::check_words, describe_plan<disasters::plan_of>,
     switches<disasters::plan_of>},
    {SimulatorId::io_path, "io-path", "run only the I/O path, and reorder, lose and repeat single messages", 24,
     io_path::run_seed, io_path::check_words, describe_plan<io_path::plan_of>, switches<io_path::plan_of>},
    {SimulatorId::store, "store", "run one store, with crashes, failing syncs and stray writes", 4, store::run_seed,
     store::check_words, describe_plan<store::plan_of>, switches<store::plan_of>},
    {SimulatorId::cluster_log, "cluster-log", "run only the replicated state, with random and late commands", 4,
     cluster_log::run_seed, cluster_log::check_words, describe_plan<cluster_log::plan_of>,
     switches<cluster_log::plan_of>},
    {SimulatorId::replicas, "replicas", "run only replicas and their drives, for a scripted owner", 5,
     replicas::run_seed, replicas::check_words, describe_plan<replicas::plan_of>, switches<replicas::plan_of>},
    {SimulatorId::incidents, "incidents", "run a quiet cluster through one incident at a time, with strict checks", 23,
     incidents::run_seed, incidents::check_words, describe_plan<incidents::plan_of>, switches<incidents::plan_of>},
    {SimulatorId::streams, "streams", "run only the NBD front, a vhost-user device or the UDP transport", 1,
     streams::run_seed, streams::check_words, describe_plan<streams::plan_of>, switches<streams::plan_of>},
    {SimulatorId::verdicts, "verdicts", "run only the verdict of peering, on models of an object's replicas", 2,
     verdicts::run_seed, verdicts::check_words, describe_plan<verdicts::plan_of>, switches<verdicts::plan_of>},
};

}  // namespace simulator_table

std::span<const SimulatorInfo> simulators() { return simulator_table::rows; }

const SimulatorInfo& info_of(SimulatorId id) { return *std::ranges::find(simulators(), id, &SimulatorInfo::id); }

const SimulatorInfo* find_simulator(std::string_view name) {
  const auto found = std::ranges::find(simulators(), name, &SimulatorInfo::name);
  return found == simulators().end() ? nullptr : &*found;
}

}  // namespace sd::sim
