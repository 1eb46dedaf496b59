// What all parts of a disaster run share: the plan, time, random choices, and the clusters with their client ports.
#pragma once

#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "core/api/protocol.hpp"
#include "sim/disasters/plan.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/protection/caller.hpp"
#include "sim/scheduler.hpp"

namespace sd::sim::disasters {

using protection::error_of;
using protection::Reply;

class Datacenter {
 public:
  Datacenter(Scheduler& scheduler, std::uint64_t seed, const Config& config);

  // Of the newest Raft group.
  [[nodiscard]] bool is_current(const NodeMachine& machine) const;
  [[nodiscard]] std::vector<NodeMachine*> serving() const;
  [[nodiscard]] const cluster::State& state() const { return world.newest_state(); }
  void send(const NodeMachine& machine, const client::SdRequest& request, protection::OnReply done,
            std::string_view data = {});

  Decisions decisions;
  World world;
  protection::Caller caller;
  std::uint64_t founded_at = 0;  // log index of the last forced recovery
};

inline NodeStatus status_of(const NodeMachine& machine) { return machine.node()->status(machine.local_time()); }

class Stage : public Scheduler {
 public:
  Stage(std::uint64_t seed, const Words& words, TraceSink* trace_sink);
  explicit Stage(Plan given);

  // A branch of the search reseeds only the choices of a world, so a dense run uses those.
  std::uint32_t below(std::size_t bound) {
    return static_cast<std::uint32_t>((plan.dense ? main().decisions : decisions).choose(Site::operate, bound));
  }
  bool one_in(std::uint32_t odds) { return below(odds) == 0; }
  auto& any_of(auto& range) { return *std::next(std::begin(range), below(std::size(range))); }

  [[nodiscard]] bool failed() const;
  // These let time pass, so no timer may call them.
  void pass(Time length);
  void wait_for(const std::function<bool()>& event);
  bool until(const std::function<bool()>& condition, Time limit, Time every = milliseconds(50));
  // Fails the run unless `obstacle` returns nothing in time.
  void await(const std::function<std::string()>& obstacle, Time limit = seconds(120));
  Reply call(Datacenter& site, const NodeMachine& machine, const std::string& encoded);
  Reply call(Datacenter& site, const NodeMachine& machine, const client::SdRequest& request);
  Reply call(Datacenter& site, const client::SdRequest& request);  // at any node that serves
  Reply call(const client::SdRequest& request) { return call(main(), request); }

  Datacenter& main() { return sites.front(); }

  Decisions decisions;
  const Plan plan;
  std::deque<Datacenter> sites;

 private:
  void add_sites();

  std::vector<World*> worlds_;
};

}  // namespace sd::sim::disasters
