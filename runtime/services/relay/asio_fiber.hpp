// Fibers on an Asio loop that one thread runs.
#pragma once
#include <boost/asio/error.hpp>  // spawn.hpp lacks it
#include <boost/asio/io_context.hpp>
#include <boost/asio/spawn.hpp>

#include "runtime/services/env/task.hpp"

namespace sd::services {

using Yield = boost::asio::yield_context;

// The fiber starts later, never inside the call. `body` must not throw.
void start_fiber(boost::asio::io_context& io, std::move_only_function<void(Yield)> body);

class AsioFiber final : public Fiber {
 public:
  explicit AsioFiber(const Yield& yield) : yield_(yield) {}
  void await(std::move_only_function<void(Resume)> start) override;

 private:
  Yield yield_;
};

}  // namespace sd::services
