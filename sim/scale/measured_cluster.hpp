// A simulated cluster of a given size, and what events cost it. Objects have one sector each, and no checker runs.
#pragma once
#include <functional>
#include <memory>
#include <string>

#include "core/api/protocol.hpp"
#include "core/base/time.hpp"

namespace sd::sim {

class Scenario;

struct Size {
  std::uint32_t nodes = 5;      // with two data drives each; one more can join
  std::uint32_t vdis = 100;     // each has been used, and has `vdi_objects`
  std::uint32_t snapshots = 1;  // of each VDI
  std::uint32_t objects = 200;  // of one more VDI
  std::uint32_t vdi_objects = 1;
};

// Of all nodes together.
struct Costs {
  std::uint64_t messages = 0;           // between nodes
  std::uint64_t recovery_messages = 0;  // of those: surveys, scans, proposals, and what owners and replicas say
  std::uint64_t bytes = 0, syncs = 0, log_entries = 0;
  Time cpu = 0, longest_step = 0;  // CPU time, with the simulator's own share
  Time took = 0;                   // simulated
};

class MeasuredCluster {
 public:
  using Clock = Time (*)();
  explicit MeasuredCluster(const Size& size, Clock cpu_time = [] { return Time{0}; });
  ~MeasuredCluster();

  // Each waits until the cluster is at rest again.
  Costs idle(Time length);
  Costs request();
  Costs restart();
  Costs lose_drive();
  Costs add_node();
  Costs delete_vdi();  // the one with the objects
  Costs list_vdis();
  Costs scrape_metrics();

  std::uint64_t memory_per_node() const { return memory_ / size_.nodes; }  // that the VDIs and objects have added
  std::uint64_t volumes() const;                                           // machines of VDIs, on all nodes
  std::string trouble() const;                                             // empty: all went well

 private:
  void populate();
  void order(const client::SdRequest& request, std::uint32_t node);
  void write(const std::string& vdi, std::uint32_t index, std::uint32_t node);
  void run_until(const std::function<bool()>& condition);
  void come_to_rest();
  Costs totals() const;
  Costs measure(const std::function<void()>& event);
  Time timed(const std::function<void()>& step);

  Size size_;
  Clock cpu_time_;
  std::unique_ptr<Scenario> scenario_;
  std::string trouble_;
  Costs ended_;  // of processes that are over
  Time longest_step_ = 0;
  std::uint64_t memory_ = 0;
};

}  // namespace sd::sim
