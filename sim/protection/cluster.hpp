// One of the two clusters: a World with wall clocks, whose log the checkers follow.
#pragma once
#include <functional>
#include <string>

#include "sim/checkers/log_follower.hpp"
#include "sim/protection/caller.hpp"
#include "sim/protection/context.hpp"
#include "sim/protection/losses.hpp"

namespace sd::sim::protection {

const cluster::Mirror* mirror_in(const cluster::State& state);  // null: none
bool is_io_error(const Reply& reply);

class Cluster final : Watcher, TraceSink {
 public:
  Cluster(Context& context, std::size_t number);
  ~Cluster() override;

  void begin_faults();
  void end_faults();
  void cut_power(Time longest_outage);  // of all nodes, unless one is already down
  Report finish(bool compare);          // see World::finish

  const cluster::State& state() const { return log.state(); }  // the newest that any node has had
  const cluster::Mirror* mirror() const { return mirror_in(state()); }
  MachineId any_node() { return static_cast<MachineId>(context_.below(world.nodes.size())); }
  void call(const client::SdRequest& request, OnReply done);              // at any node
  void order(const std::string& what, const client::SdRequest& request);  // likewise; the reply is only traced
  bool has_finding(std::string_view code) const;
  void fail(const std::string& what) { context_.fail("cluster " + name + ": " + what); }

  const std::string name;

 private:
  Context& context_;
  Decisions decisions_;

 public:
  World world;
  LogFollower log;
  Caller caller;
  std::vector<std::function<void()>> power_observers;  // called when all nodes lose power
  std::vector<std::function<void()>> snag_observers;   // called when a request of its mirror agent is held back
  Time snagged_until = 0;
  Losses losses;

 private:
  void on_step(const NodeMachine& machine) override { log.on_step(context_.now, machine); }
  void on_all_lost_power() override;
  void line(Time at, std::string_view lane, std::string_view text) override;
  void on_transition(const Transition& change);
  void trace_entries(const Transition& change);
  void on_append(MachineId leader, const cluster::CommandBody& command);
  void delay_log(MachineId leader);
  void delay_shard();
  void jump_clocks();
  void fill_drives();
  void set_free_space(std::optional<std::uint64_t> bytes);

  Time epoch_;  // the correct wall time at the start
  bool faulty_ = false, full_ = false;
  MachineId leader_ = 0;
};

using Clusters = std::array<Cluster*, 2>;

}  // namespace sd::sim::protection
