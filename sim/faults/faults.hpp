// Decides when faults strike: at random times, or aimed at the next event of a kind in Config::aims. families.hpp has
// the faults, and injector.hpp the rules that keep them survivable.
//
// A fault that a word has named, and that has not struck in the first third of the run, is tried again and again.
// That may go on for 30 s after the random faults, when the cluster has recovered enough to survive it.
#pragma once
#include <memory>
#include <vector>

#include "sim/config.hpp"
#include "sim/event_queue.hpp"

namespace sd::sim {

class Injector;
class NodeMachine;
class World;
namespace faults {
struct Recipe;
}

class Faults {
 public:
  explicit Faults(World& world);
  ~Faults();
  void begin(Time until);
  Time end() const;  // that time, or later if forced faults have yet to strike
  void on_event(const Event& event);
  bool on_timer(MachineId machine);  // false: that machine is not its own
  // These may be called in the middle of a step. A fault then strikes after it.
  void on_moment(Moment moment, MachineId node) {
    if (moment == awaited_ && moments_to_skip_-- == 0) aim_at(node);
  }
  void aim_at(MachineId node);
  void on_state(const NodeMachine& machine);  // it has applied log entries

  void heal_all();  // ends every fault, starts every node
  void all_lose_power(Time longest_outage);
  void acknowledge_doubts();
  std::uint32_t bad_disk() const;
  // With break_plan: a loss was allowed that the cluster need not survive.
  bool exceeded_plan() const;
  bool was_active_since(Time time) const;
  std::uint64_t count() const { return count_; }
  FaultSet struck() const;  // the classes that have had their effect

 private:
  void schedule_next();
  void on_due();
  void await_moment();
  bool strike(const faults::Recipe& recipe);
  bool strike_any();
  void retry_forced();

  World& world_;
  std::unique_ptr<Injector> injector_;
  std::vector<const faults::Recipe*> recipes_;
  Time random_until_ = 0;
  Moment awaited_ = Moment::count;  // none
  std::uint64_t moments_to_skip_ = 0;
  std::uint64_t count_ = 0;
};

}  // namespace sd::sim
