// What fibers run, and how they wait for work that blocks.
//
// Asio's templates are compiled anew for each type of function that they are given, at about half a second each. So
// they are given one type only.
#pragma once
#include <boost/asio.hpp>
#include <boost/asio/spawn.hpp>
#include <functional>
#include <optional>
#include <utility>

namespace sd::runtime {

namespace asio = boost::asio;

using FiberBody = std::move_only_function<void(asio::yield_context)>;

// A thread for work that blocks.
class Worker {
 public:
  // Runs f() there and returns what it returned, here.
  template <typename F>
  auto run(F f, asio::yield_context yield) {
    std::optional<decltype(f())> result;
    wait_for([&] { result.emplace(f()); }, yield);
    return std::move(*result);
  }
  void join() { thread_.join(); }

 private:
  // The handler owns the fiber, so its stack is there for as long as `work` runs.
  void wait_for(std::function<void()> work, asio::yield_context yield) {
    asio::async_initiate<asio::yield_context, void()>(
        [&](auto handler) {
          auto back = asio::make_work_guard(handler);
          asio::post(thread_, [&work, handler = std::move(handler), back = std::move(back)]() mutable {
            work();
            asio::dispatch(back.get_executor(), std::move(handler));
          });
        },
        yield);
  }

  asio::thread_pool thread_{1};
};

}  // namespace sd::runtime
