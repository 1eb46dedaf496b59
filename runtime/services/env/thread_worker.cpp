#include "runtime/services/env/thread_worker.hpp"

#include <mutex>

#include "runtime/os/fiber.hpp"
#include "runtime/os/threads.hpp"

namespace sd::services {

namespace {
class ThreadWorker final : public Worker {
 public:
  ~ThreadWorker() override {
    work_.reset();
    if (thread_.joinable()) thread_.join();
  }

  // Without a thread the service waits for one, which delays no VDI.
  void post(std::move_only_function<void()> job) override {
    std::call_once(started_, [this] {
      while (runtime::try_start_thread(thread_, [this] { io_.run(); }) != 0)
        std::this_thread::sleep_for(std::chrono::milliseconds(100));
    });
    boost::asio::post(io_, std::move(job));
  }

 private:
  boost::asio::io_context io_{1};
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work_{io_.get_executor()};
  std::once_flag started_;
  std::thread thread_;
};
}  // namespace

std::shared_ptr<Worker> make_thread_worker() { return std::make_shared<ThreadWorker>(); }

}  // namespace sd::services
