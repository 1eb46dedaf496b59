#include "proptests/services/scheduler.hpp"

#include <boost/context/fiber.hpp>
#include <boost/context/protected_fixedsize_stack.hpp>
#include <cstdio>
#include <cstdlib>
#include <exception>

#include "core/base/assert.hpp"
#include "core/base/crc32c.hpp"

namespace sd::servicesim {

namespace {
constexpr Time longest_run = seconds(1800);
constexpr std::size_t stack_size = 1u << 20;
}  // namespace

// A stack that runs one body after another. Idle ones are kept until the process ends, because mapping one is slow.
class Scheduler::Task final : public Fiber {
 public:
  static void start(Scheduler& sim, Lane& lane, Body body) {
    Task* task = idle_ ? std::exchange(idle_, idle_->next_idle_) : new Task;
    task->sim_ = &sim;
    task->lane_ = &lane;
    task->body_ = std::move(body);
    task->enter();
  }

  void await(std::move_only_function<void(Resume)> begin) override {
    SD_ASSERT(sim_->current_ == this, "a fiber suspends only itself");
    SD_ASSERT(!std::current_exception() && std::uncaught_exceptions() == 0, "no fiber waits during an exception");
    begin([this, wait = resumed_] {
      const bool first = wait == resumed_++;
      SD_ASSERT(first, "a fiber is resumed once");
      sim_->after(0, [this] { enter(); }, lane_);
    });
    leave();
  }

 private:
  Task()
      : other_(std::allocator_arg, boost::context::protected_fixedsize_stack(stack_size),
               [this](boost::context::fiber&& caller) -> boost::context::fiber { loop(std::move(caller)); }) {}

  [[noreturn]] void loop(boost::context::fiber caller) {
    other_ = std::move(caller);
    for (;;) {
      std::exchange(body_, nullptr)(*this);
      --lane_->fibers;
      --sim_->fibers_;
      next_idle_ = std::exchange(idle_, this);
      leave();
    }
  }

  void enter() { switch_to(this); }
  void leave() { switch_to(nullptr); }
  void switch_to(Fiber* next) {
    sim_->current_ = next;
    other_ = std::move(other_).resume();
  }

  static inline Task* idle_ = nullptr;
  Task* next_idle_ = nullptr;
  Scheduler* sim_ = nullptr;
  Lane* lane_ = nullptr;
  Body body_;
  std::uint64_t resumed_ = 0;
  boost::context::fiber other_;  // the side that is not running: the scheduler or this task
};

void Scheduler::after(Time delay, Job job, Lane* lane) {
  events_.emplace(now_ + delay, Event{std::move(job), lane ? lane : &outside_});
}

void Scheduler::spawn(Body body, Lane* lane) {
  if (!lane) lane = &outside_;
  ++lane->fibers;
  ++fibers_;
  after(0, [this, lane, kept = std::move(body)]() mutable { Task::start(*this, *lane, std::move(kept)); }, lane);
}

void Scheduler::end_stall(Lane& lane) {
  after(0, [&lane] {
    lane.stalled = false;
    for (Job& job : std::exchange(lane.backlog, {})) std::exchange(job, nullptr)();
  });
}

void Scheduler::sleep(Fiber& fiber, Time delay) {
  fiber.await([&](Fiber::Resume resume) { after(delay, std::move(resume)); });
}

void Scheduler::in_parallel(Fiber& fiber, std::size_t count, const std::function<void(Fiber&, std::size_t)>& body) {
  const std::vector<Latch> done(count);
  for (std::size_t i = 0; i < count; ++i)
    spawn([&, i](Fiber& child) {
      body(child, i);
      done[i].open();
    });
  for (const Latch& one : done) one.wait(fiber);
}

Fiber& Scheduler::current() const {
  SD_ASSERT(current_, "only a fiber or a worker's job blocks");
  return *current_;
}

void Scheduler::run() {
  while (!events_.empty()) {
    const auto next = events_.extract(events_.begin());
    now_ = next.key();
    if (now_ > longest_run) fail("the run does not end: a request hangs, or a stopped node keeps working");
    fold(now_);
    Event& event = next.mapped();
    event.lane->stalled ? event.lane->backlog.push_back(std::move(event.job)) : event.job();
  }
  if (fibers_ > 0) fail("{} fibers wait forever, {} of them on nodes", fibers_, fibers_ - outside_.fibers);
}

void Scheduler::add_line(const std::string& line) {
  fold(crc32c(line.data(), line.size()));
  if (tracing_) fmt::print("{:>11} {}\n", time_text(now_), line);
}

void Scheduler::stop(const std::string& reason, const std::string& check) const {
  if (on_failure)
    on_failure(fmt::format("at {}: {}", time_text(now_), reason), check);
  else
    fmt::print("seed {} at {}: {}\n", seed_, time_text(now_), reason);
  std::fflush(stdout);
  std::_Exit(exit_failed);
}

std::string time_text(Time time) {
  return time == never ? "never" : fmt::format("{}.{:06}", time / seconds(1), time % seconds(1) / 1000);
}

}  // namespace sd::servicesim
