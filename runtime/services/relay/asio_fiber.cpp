#include "runtime/services/relay/asio_fiber.hpp"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#include <boost/context/protected_fixedsize_stack.hpp>

#include "core/services/http/limits.hpp"

namespace sd::services {

namespace asio = boost::asio;

namespace {

// NFS starts a fiber for each call, so each thread reuses some stacks.
class CachedStack {
 public:
  using Stack = boost::context::stack_context;
  static Stack allocate() {
    if (cache().stacks.empty()) return system().allocate();
    const Stack stack = cache().stacks.back();
    cache().stacks.pop_back();
    return stack;
  }
  static void deallocate(Stack& stack) {
    cache().stacks.size() < max_cached ? cache().stacks.push_back(stack) : system().deallocate(stack);
  }

 private:
  static constexpr std::size_t max_cached = 128;
  static boost::context::protected_fixedsize_stack system() { return {http::fiber_stack_size}; }
  struct Cache {
    ~Cache() {
      for (Stack& stack : stacks) system().deallocate(stack);
    }
    std::vector<Stack> stacks;
  };
  static Cache& cache() {
    thread_local Cache own;
    return own;
  }
};

}  // namespace

void start_fiber(asio::io_context& io, std::move_only_function<void(Yield)> body) {
  asio::post(io, [&io, run = std::move(body)]() mutable {
    asio::spawn(io, std::allocator_arg, CachedStack(), std::move(run), [](const std::exception_ptr& error) {
      if (error) std::rethrow_exception(error);
    });
  });
}

void AsioFiber::await(std::move_only_function<void(Resume)> start) {
  asio::async_initiate<Yield, void()>(
      [&](auto handler) {
        // The guard keeps the loop running while only another thread has work.
        using Suspended = std::pair<decltype(handler), asio::executor_work_guard<asio::any_io_executor>>;
        start([fiber = std::make_shared<Suspended>(std::move(handler), yield_.get_executor())] {
          asio::post(fiber->second.get_executor(), std::move(fiber->first));
          fiber->second.reset();
        });
      },
      yield_);
}

}  // namespace sd::services
