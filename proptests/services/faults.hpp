// The faults of one run. Each seed enables a few kinds, so that no kind always hides the effects of another.
#pragma once
#include "proptests/services/settings.hpp"
#include "proptests/services/workload.hpp"

namespace sd::servicesim {

class Faults {
 public:
  Faults(World& world, Workload& workload, const Settings& settings);
  static std::vector<std::string_view> goals();
  static std::string word_for(std::string_view goal);  // its name in `faults=`
  static runs::Words words();                          // of all kinds
  runs::Words enabled() const;

  // Starts a fault between one of the next changes of a VDI and its reply.
  void arm();
  void heal(Fiber& fiber);  // waits until every fault has ended
  // Restores the last save, if there is one, and returns when it was taken.
  std::optional<Interval> restore(Fiber& fiber);

 private:
  struct Kind {
    std::string_view name;
    void (Faults::*run)(Fiber&, Attachment&);
  };
  static std::span<const Kind> kinds();
  void start(Kind kind, Attachment& at);

  void cut_power(Fiber& fiber, Attachment& at);
  void crash(Fiber& fiber, Attachment& at);
  void restart(Fiber& fiber, Attachment& at);
  void stall(Fiber& fiber, Attachment& at);
  void freeze(Fiber& fiber, Attachment& at);
  void end_locks(Fiber& fiber, Attachment& at);
  void detach(Fiber& fiber, Attachment& at);
  void fail_calls(Fiber& fiber, Attachment& at);
  void fill(Fiber& fiber, Attachment& at);
  void take_quota(Fiber& fiber, Attachment& at);
  void damage_data(Fiber& fiber, Attachment& at);
  void damage_catalog(Fiber& fiber, Attachment& at);
  void save(Fiber& fiber, Attachment& at);

  void outage(Fiber& fiber, Time longest);
  void start_again(const Process& process);
  void damage(Fiber& fiber, std::string_view part_of_name);

  World& world_;
  Scheduler& sim_;
  Workload& workload_;
  std::vector<Kind> enabled_;
  std::size_t running_ = 0;
  std::optional<Interval> saved_;
  std::map<std::string, Volume> saved_vdis_;
};

}  // namespace sd::servicesim
