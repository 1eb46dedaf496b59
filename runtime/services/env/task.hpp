// How a service's straight-line code waits. All fibers of a service run on one thread, its loop.
#pragma once
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

namespace sd::services {

class Fiber {
 public:
  virtual ~Fiber() = default;

  // Suspends the fiber. `start` gets the function that resumes it: call that once, from any thread. Fibers continue in
  // the order in which they were resumed. A fiber must not wait in a destructor or a catch block.
  using Resume = std::function<void()>;
  virtual void await(std::move_only_function<void(Resume)> start) = 0;

  // Calls start(done), and returns the value that `done` is called with.
  template <typename Result, typename Start>
  Result wait_for(Start start) {
    std::optional<Result> result;
    await([&](Resume resume) {
      start([&result, wake = std::move(resume)](Result value) {
        result.emplace(std::move(value));
        wake();
      });
    });
    return std::move(*result);
  }
};

// A condition variable for the fibers of one loop.
class Signal {
 public:
  void wait(Fiber& fiber) {
    fiber.await([this](Fiber::Resume resume) { waiting_.push_back(std::move(resume)); });
  }
  void notify_all() {
    for (const Fiber::Resume& resume : std::exchange(waiting_, {})) resume();
  }

 private:
  std::vector<Fiber::Resume> waiting_;
};

// For the fibers of one loop; first come, first served.
class Mutex {
 public:
  // Held until the result is destroyed.
  [[nodiscard]] auto lock(Fiber& fiber) {
    if (std::exchange(held_, true))
      fiber.await([this](Fiber::Resume resume) { waiting_.push_back(std::move(resume)); });
    const auto unlock = [](Mutex* mutex) {
      mutex->held_ = !mutex->waiting_.empty();
      if (!mutex->held_) return;
      mutex->waiting_.front()();
      mutex->waiting_.pop_front();
    };
    return std::unique_ptr<Mutex, decltype(unlock)>(this, unlock);
  }

 private:
  bool held_ = false;
  std::list<Fiber::Resume> waiting_;
};

// Runs jobs that block, one at a time and in order, beside the loop.
class Worker {
 public:
  virtual ~Worker() = default;
  virtual void post(std::move_only_function<void()> job) = 0;  // from any thread

  template <typename Job>
  auto run(Fiber& fiber, Job job) {
    return fiber.wait_for<decltype(job())>([&](auto done) { post([&job, reply = std::move(done)] { reply(job()); }); });
  }
};

}  // namespace sd::services
