// One simulated cluster with its guests: nodes on faulty disks, behind a faulty network, and what watches over them.
//
// A run: the nodes start one after the other and an operator formats the cluster and makes the VDIs; guests work while
// faults come and go; then everything is healed, and the cluster has to answer every request within a bound, return to
// full redundancy, and read back right; in the end nothing may be left over. The first thing that is not as it should
// be ends the run.
//
// A run is a function of its decisions and its configuration.
#pragma once
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "core/base/sim_probe.hpp"
#include "sim/checkers/allocated_blocks.hpp"
#include "sim/checkers/device_model.hpp"
#include "sim/checkers/guest_errors.hpp"
#include "sim/config.hpp"
#include "sim/event_queue.hpp"
#include "sim/machines/datagrams.hpp"
#include "sim/machines/network.hpp"
#include "sim/trace_hash.hpp"

namespace sd::cluster {
class State;
}

namespace sd::sim {

class NodeMachine;
class Guest;
class Admin;
class Operator;
class Snapshots;
class HaManager;
class VdiMover;
class Upgrade;
class Evil;
class Endurance;
class Faults;
class Checkers;
class LimitChecker;
class PoolChecker;
class PoolOperator;
class Canceller;

// Told what happens, for people. Absent in most runs, and then nothing is formatted.
class TraceSink : public MessageSink {
 public:
  virtual void line(Time at, std::string_view lane, std::string_view text) = 0;
  void message(MachineId, MachineId, Time, Time, std::size_t) override {}
};

// Checks a world from outside. It is called in the middle of a step, so it must not call nodes or the network.
class Watcher {
 public:
  virtual ~Watcher() = default;
  virtual void on_step(const NodeMachine& machine) = 0;  // before the effects are performed
  virtual void on_all_lost_power() = 0;
};

// The exit codes of the simulator.
enum class Outcome : int {
  ok = 0,
  usage = 1,
  skipped = 2,  // the seed cannot have what the words ask for, and did not run
  assertion = 10,
  safety = 11,
  durability = 12,
  liveness = 13,
  leak = 14,
  nondeterminism = 15
};
std::string_view to_string(Outcome outcome);

struct Report {
  Outcome outcome = Outcome::ok;
  std::string what;  // of a failure
  std::uint64_t hash = 0, steps = 0;
  Time simulated = 0;
  std::uint64_t operations = 0, errors = 0, checked_sectors = 0, faults = 0, restarts = 0, inconclusive = 0;
  Probes probes;                           // rare paths that it came by (core/base/sim_probe.hpp)
  std::vector<TraceStep> hashes;           // after each step, if asked for
  std::vector<std::uint64_t> counts = {};  // of a run with two clusters: see sim/protection/counts.hpp
  ExcuseCounts excuses = {};
  FaultSet struck = 0;
  bool upgraded = false;      // a node has started as the next release
  bool level_raised = false;  // ... and the cluster has moved to its level
};

class World {
 public:
  World(Decisions& decisions, const Config& config, TraceSink* sink, bool remember_hashes);
  ~World();
  World(const World&) = delete;
  World& operator=(const World&) = delete;

  Report run();
  // The trace hash so far of the world that this process made last, for a handler of SIGABRT. 0 if none exists.
  static std::uint64_t latest_hash();
  // Counts the excuse for an error of this guest, or fails the run.
  std::optional<Excuse> judge(const std::string& guest, const GuestError& error);
  // Whether a guest may give up on a request or handshake of that age. If so, that is counted.
  bool excuses_timeout(Time began, bool gateway_lost_power);
  // A guest has given up on a request, which may have reached some replicas only.
  void note_unanswered(OpClass kind, std::uint64_t first, std::uint64_t count, Time began);
  Circumstances circumstances;

  // --- For scripts (scenario.hpp)
  // The same world, one event at a time: nothing strikes, heals or works unless the script says so. `begin` once, then
  // `step` as often as one likes, then `finish`, which ends the processes; with `compare`, all nodes must run, and
  // every copy is compared.
  void begin(bool scripted);
  void step();
  Report finish(bool compare);
  const std::string& what() const { return what_; }  // of a failure
  std::string troubles() const;                      // what each node and guest is at, in words

  // --- For the parts of the world
  [[gnu::cold]] void fail(Violation::Class kind, const std::string& what);
  bool failed() const { return outcome_ != Outcome::ok; }
  bool tracing() const { return sink_ != nullptr; }
  [[gnu::cold]] void trace(std::string_view lane, const std::string& text) {
    if (sink_) sink_->line(now, lane, text);
  }
  void wake_client(MachineId machine, Time at) { events.push({at, machine, 0, 0, EventKind::client_timer, 0}); }
  void stir_guests();  // something happens that should meet requests in flight
  Time operator_pause(Time usual) const { return usual / std::max(config.operator_pace, 1u); }
  void all_lost_power();  // tells the models
  void members_lost_power();
  void member_died();  // likewise, if what it alone remembered may have been the last of it
  // Every node runs, knows the same configuration, serves, and no object lacks a copy.
  bool clean() const;
  const cluster::State& newest_state() const;  // among the running nodes; empty if none has one
  std::uint32_t spare_copies() const;          // how many copies or strips every object can lose
  // as clean, and no share of the data waits for a member that is away: as many may be lost as the copies allow for
  bool redundant() const;
  bool all_up() const;  // as clean, but some copies may have yet to be made
  // Of a clean one: nobody stores what belongs elsewhere, and where blocks rot the scrub has read everything since.
  bool collected();
  bool has_absent_share() const;
  bool has_rested() const;
  std::uint32_t gateways() const { return config.nodes - config.witnesses; }  // nodes that serve guests: the first ones
  bool in_chaos() const { return phase_ == Phase::chaos; }
  bool healed() const { return phase_ >= Phase::settle; }

  Decisions& decisions;
  const Config config;
  bool crowds_drives = config.crowds_drives;  // a caller that ends the faults itself clears it
  FaultSet faults_of_caller = 0;              // those that it injects itself, besides Config::faults

 private:
  void watch_circumstances();
  ExcuseCounts excuses_{};
  Time history_closed_at_ = 0;
  std::uint32_t spares_ = 0;
  std::uint64_t spares_seen_at_ = 0;  // log index

  std::unique_ptr<BufferPool> pool_owner_;

 public:
  BufferPool& pool;
  EventQueue events;
  TraceHash hash;
  Network network;
  Datagrams datagrams;
  Time now = 0;
  MachineId last_active = 0;  // the node that took the last step
  std::vector<std::unique_ptr<NodeMachine>> nodes;
  std::vector<std::unique_ptr<DeviceModel>> models;         // one for each VDI
  std::vector<std::unique_ptr<Guest>> guests;               // of VDI i / guests_per_vdi
  std::map<const DeviceModel*, AllocatedBlocks> allocated;  // in runs with the fault `tight`
  Admin* second_admin = nullptr;                            // of a scenario
  std::unique_ptr<Admin> admin;
  std::unique_ptr<Operator> op;                 // in some runs
  std::unique_ptr<Snapshots> snapshots;         // likewise
  std::unique_ptr<HaManager> ha;                // likewise
  std::unique_ptr<VdiMover> mover;              // likewise
  std::unique_ptr<Upgrade> upgrade;             // likewise
  std::unique_ptr<Evil> evil;                   // if one node lies
  std::unique_ptr<Endurance> endurance;         // if a fault persists
  std::unique_ptr<PoolChecker> pools;           // with Config::pools
  std::unique_ptr<PoolOperator> pool_operator;  // likewise, unless the run is scripted
  std::unique_ptr<Canceller> canceller;
  std::shared_ptr<LimitChecker> limit_checker;  // with Config::io_limits
  std::unique_ptr<Faults> faults;
  std::unique_ptr<Checkers> checkers;
  Watcher* watcher = nullptr;
  bool restarts_after_exits = true;  // false: the script judges a node's exit

 private:
  enum class Phase : std::uint8_t {
    setup,
    chaos,
    settle,
    drain,
    restore,  // after lies
    read_back,
    flush,
    dark,
    read_again,
    endure,
    redundancy,
    over
  };
  void dispatch(const Event& event);
  void on_phase();
  void enter(Phase phase, Time limit);
  void begin_endurance();
  void check_models();
  void check_copies();
  std::vector<std::uint64_t> scrubs_wanted_;  // passes of each node
  std::uint64_t checks_wanted_ = 0;           // passes of the operator

  TraceSink* sink_;
  Phase phase_ = Phase::setup;
  Time phase_began_ = 0;
  Time phase_limit_ = 0;
  Outcome outcome_ = Outcome::ok;
  std::string what_;
  bool powered_off_ = false;  // the loss of power at the end has been
};

// Runs one seed with overrides (may be empty). Replays `log` instead of the seed's own choices, if given.
Report run_seed(std::uint64_t seed, const std::vector<std::string>& overrides, TraceSink* sink = nullptr,
                bool remember_hashes = false);
// Likewise with a source of choices of the caller's: one that records, or that replays a log.
Report run_decisions(Decisions& decisions, const std::vector<std::string>& overrides, TraceSink* sink = nullptr,
                     bool remember_hashes = false);

}  // namespace sd::sim
