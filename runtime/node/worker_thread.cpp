#include "runtime/node/worker_thread.hpp"

#include <pthread.h>

#include "core/node/shards/worker.hpp"

namespace sd::runtime {

class WorkerThread::Own final : ShardDriver::Thread {
 public:
  Own(WorkerThread& outside, const LoopOptions& options, ShardIndex index, BufferPool& pool, ShardInboxes& inboxes,
      Log log, std::optional<NodeDrives::Access> cache)
      : outside_(outside),
        log_(std::move(log)),
        watchdog_(make_shard_watchdog(options.node)),
        reactor_(io_, options.disk.engine != DiskEngineKind::threads),
        disks_(reactor_, pool, inboxes[index].bell, log_, options.poll),
        cache_(std::move(cache)),
        guests_(io_, effects_, options.vhost),
        worker_(with_own_sockets(options.node), index, pool),
        streams_(reactor_, worker_, effects_, pool, log_),
        driver_({*this, worker_, effects_, reactor_, streams_, guests_, disks_, inboxes, log_}, index,
                index < options.node.shards ? options.poll : 0) {
    guests_.serve(worker_);
    if (options.keys) streams_.use_keys(options.keys);
  }

 private:
  friend class WorkerThread;

  NodeOptions with_own_sockets(NodeOptions options) {
    if (options.vhost_sockets) options.vhost_sockets = &guests_;
    return options;
  }

  // Returns false if a drive hangs.
  bool run() {
    const auto work = asio::make_work_guard(io_);
    if (cache_) open(cache_file.disk, *std::exchange(cache_, {}));
    while (!ends_) {
      watchdog_->beat();
      driver_.take_turn();
      driver_.wait();
    }
    watchdog_->beat();
    return disks_.close_all();
  }

  void open(std::uint8_t number, NodeDrives::Access drive) {
    if (drive.options.engine == DiskEngineKind::uring) drive.options.engine = DiskEngineKind::automatic;  // cannot fail
    (void)disks_.open(number, std::move(drive.options), std::move(drive.lock));
  }

  NodeDrives::Access take_given(std::uint8_t number) {
    const std::lock_guard lock(outside_.mutex_);
    return std::move(outside_.given_.extract(number).mapped());
  }

  void report_health() {
    disks_.forget_closed();
    auto health = disks_.health();
    const std::lock_guard lock(outside_.mutex_);
    outside_.health_ = std::move(health);
  }

  void on_store_order(const LoopOrder& order) override {
    if (std::holds_alternative<LoopOrder::Open>(order.what))
      open(order.disk, take_given(order.disk));
    else
      disks_.close(order.disk);
  }

  void perform(Effects&) override {}

  WorkerThread& outside_;
  Log log_;
  asio::io_context io_{BOOST_ASIO_CONCURRENCY_HINT_UNSAFE_IO};
  std::unique_ptr<Watchdog> watchdog_;
  Reactor reactor_;
  Effects effects_;
  ShardDisks disks_;
  std::optional<NodeDrives::Access> cache_;  // until the thread runs
  VhostDriver guests_;
  Worker worker_;
  StreamDriver streams_;
  ShardDriver driver_;
  std::atomic<bool> ends_{false};
};

WorkerThread::WorkerThread(const LoopOptions& options, ShardIndex index, BufferPool& pool, ShardInboxes& inboxes,
                           const Log& log, std::optional<NodeDrives::Access> cache)
    : own_(std::make_unique<Own>(*this, options, index, pool, inboxes, log, std::move(cache))), thread_([this] {
        closed_all_ = own_->run();
        const std::lock_guard lock(mutex_);
        own_.reset();  // the kernel ends what a thread has begun when that thread ends
      }) {
  const std::string name = (index < options.node.shards ? "sheep-shard" : "sheep-loop") + std::to_string(index);
  ::pthread_setname_np(thread_.native_handle(), name.c_str());
}

void WorkerThread::begin_stop() {
  const std::lock_guard lock(mutex_);
  if (!own_) return;
  own_->ends_ = true;
  own_->io_.stop();
  own_->reactor_.wake();
}

WorkerThread::~WorkerThread() { stop(); }

bool WorkerThread::stop() {
  begin_stop();
  if (thread_.joinable()) thread_.join();
  return closed_all_;
}

void WorkerThread::post(std::move_only_function<void()> work) {
  const std::lock_guard lock(mutex_);
  asio::post(own_->io_, std::move(work));
  own_->reactor_.wake();
}

void WorkerThread::give(std::uint8_t number, NodeDrives::Access drive) {
  const std::lock_guard lock(mutex_);
  given_[number] = std::move(drive);
}

void WorkerThread::use_keys(std::shared_ptr<const secure::Keys> keys) {
  post([this, keys = std::move(keys)] { own_->streams_.use_keys(keys); });
}

std::map<std::uint8_t, ShardDisks::Health> WorkerThread::look() {
  post([this] { own_->report_health(); });
  const std::lock_guard lock(mutex_);
  return health_;
}

}  // namespace sd::runtime
