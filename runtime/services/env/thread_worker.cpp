#include "runtime/services/env/thread_worker.hpp"

#include "runtime/os/fiber.hpp"

namespace sd::services {

namespace {
class ThreadWorker final : public Worker {
 public:
  ~ThreadWorker() override { thread_.join(); }
  void post(std::move_only_function<void()> job) override { boost::asio::post(thread_, std::move(job)); }

 private:
  boost::asio::thread_pool thread_{1};
};
}  // namespace

std::shared_ptr<Worker> make_thread_worker() { return std::make_shared<ThreadWorker>(); }

}  // namespace sd::services
