// Simulated time, randomness and fibers on one thread. A seed determines the order of all events.
#pragma once
#include <fmt/format.h>

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/random.hpp"
#include "core/base/time.hpp"
#include "runtime/services/env/task.hpp"

namespace sd::servicesim {

using services::Fiber;
using Job = std::move_only_function<void()>;
using Body = std::move_only_function<void(Fiber&)>;

// The jobs and fibers that stall together: those of one process.
struct Lane {
  bool stalled = false;
  std::vector<Job> backlog;
  std::size_t fibers = 0;
};

struct Report {
  std::uint64_t hash = 0;  // of the trace and the times of all events
  std::map<std::string_view, std::uint64_t> reached;
};

class Scheduler {
 public:
  Scheduler(std::uint64_t seed, bool tracing) : seed_(seed), tracing_(tracing), random_(seed) { latest_ = this; }
  ~Scheduler() { latest_ = nullptr; }
  // The trace hash so far of this process's run, also for a signal handler. 0 if there is none.
  static std::uint64_t latest_hash() { return latest_ ? latest_->report_.hash : 0; }

  Time now() const { return now_; }
  std::uint64_t random() { return random_.next(); }
  std::uint64_t below(std::uint64_t bound) { return random_.below(bound); }
  bool one_in(std::uint64_t n) { return below(n) == 0; }
  auto& pick(auto& list) { return *std::next(std::begin(list), static_cast<std::ptrdiff_t>(below(std::size(list)))); }

  // Jobs that are due at the same time run in the order of these calls. Without a lane they never stall.
  void after(Time delay, Job job, Lane* lane = nullptr);
  void spawn(Body body, Lane* lane = nullptr);
  void end_stall(Lane& lane);
  void sleep(Fiber& fiber, Time delay);
  // Runs `count` fibers, each with its index, and waits for them.
  void in_parallel(Fiber& fiber, std::size_t count, const std::function<void(Fiber&, std::size_t)>& body);
  Fiber& current() const;
  // Until no event is left. A fiber that still waits then, or a run without end, is a failure.
  void run();

  template <typename... Args>
  void trace(fmt::format_string<Args...> format, Args&&... args) {
    add_line(fmt::format(format, std::forward<Args>(args)...));
  }
  // Prints the reason and ends the process with `exit_failed`: fibers cannot be unwound through SQLite.
  template <typename... Args>
  [[noreturn]] void fail(fmt::format_string<Args...> format, Args&&... args) const {
    stop(fmt::format(format, std::forward<Args>(args)...), fmt::to_string(fmt::string_view(format)));
  }
  static constexpr int exit_failed = 3;
  // If set, `fail` calls it and prints nothing. `check` is the reason without its arguments.
  static inline void (*on_failure)(const std::string& reason, const std::string& check) = nullptr;

  void reach(std::string_view goal) { ++report_.reached[goal]; }  // `goal` must be a literal
  const Report& report() const { return report_; }

 private:
  class Task;
  struct Event {
    Job job;
    Lane* lane;
  };
  void add_line(const std::string& line);
  void fold(std::uint64_t value) { report_.hash = Random(report_.hash ^ value).next(); }
  [[noreturn]] void stop(const std::string& reason, const std::string& check) const;

  static inline const Scheduler* latest_ = nullptr;
  const std::uint64_t seed_;
  const bool tracing_;
  Random random_;
  Time now_ = seconds(1);
  std::multimap<Time, Event> events_;
  Lane outside_;
  Fiber* current_ = nullptr;
  std::size_t fibers_ = 0;
  Report report_;
};

// An event that happens once. Copies share it.
class Latch {
 public:
  void open() const {
    state_->open = true;
    state_->signal.notify_all();
  }
  void wait(Fiber& fiber) const {
    if (!state_->open) state_->signal.wait(fiber);
  }
  void wait(Fiber& fiber, Scheduler& sim, Time timeout) const {
    sim.after(timeout, [latch = *this] { latch.open(); });
    wait(fiber);
  }

 private:
  struct State {
    bool open = false;
    services::Signal signal;
  };
  std::shared_ptr<State> state_ = std::make_shared<State>();
};

std::string time_text(Time time);

}  // namespace sd::servicesim
