// Progress while a fault persists. A minority of the nodes stays impaired (impairment.hpp). After the time that
// detection may take, guests at the other nodes must be served without errors and with bounded latency:
//
// - No request takes longer than a failover.
// - Unless the impaired node is needed for redundancy, requests that take over three times their usual latency fill at
//   most a quarter of the time.
//
//   baseline -> detection -> measurement -> over
#pragma once
#include <vector>

#include "sim/faults/impairment.hpp"

namespace sd::sim {

class Endurance {
 public:
  explicit Endurance(World& world);

  // Changes a configuration so that it has a node to spare, and nothing that excludes this check.
  static void make_room(Config& config);

  // Whether one node stays away right from the end of the random faults, so that the others recover without it. If it
  // turns out to be needed, it returns, and `wanted` stays true.
  bool begins_unrecovered() const { return unrecovered_; }
  bool wanted() const { return !measured_; }
  void begin();
  // False: it is over, and all nodes are well again.
  bool poll();

 private:
  enum class Stage : std::uint8_t { baseline, detection, measurement };
  struct Probe {
    std::size_t ask = 0;
    Time began = never;  // never: nothing is in flight
    Time next = 0;
    Time served = 0;  // when a request last succeeded
    std::uint32_t count = 0;
  };

  void enter(Stage stage, Time length);
  void draw_victims();
  void impair();
  bool has_one_class() const;
  void unpin_from(MachineId node);
  void note_rejoin();
  bool end(bool measured);
  bool poll_probe(std::size_t index);
  void on_answer(std::size_t index, bool ok);
  MachineId far_end() const;
  bool is_victim(MachineId node) const;
  std::uint32_t parity() const;
  std::uint32_t other_voters() const;
  bool history_needs_victims() const;
  Time latency_limit() const;
  void fail(const std::string& what);

  World& world_;
  bool unrecovered_;
  bool measured_ = false;
  Stage stage_ = Stage::baseline;
  Time stage_ends_ = 0;
  std::vector<MachineId> victims_;
  std::vector<Impairment> impairments_;
  std::vector<Probe> probes_;  // one for each guest
  std::vector<Time> baseline_;
  Time usual_ = 0;  // the 90th percentile of the baseline; 0: there is none
  Time delay_ = 0;  // of the impaired node
  bool expects_speed_ = false;
  bool victim_writes_ = true;
  std::uint32_t returns_ = 0;  // of the first victim to the write path
  Time slow_time_ = 0;         // of all guests together
};

}  // namespace sd::sim
