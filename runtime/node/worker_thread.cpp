#include "runtime/node/worker_thread.hpp"

#include <pthread.h>

#include "core/node/shards/worker.hpp"
#include "runtime/node/watched_disk.hpp"

namespace sd::runtime {

class WorkerThread::Own final : ShardDriver::Thread {
 public:
  Own(WorkerThread& outside, const LoopOptions& options, ShardIndex index, BufferPool& pool, ShardInboxes& inboxes,
      Log log)
      : outside_(outside),
        pool_(pool),
        log_(std::move(log)),
        watchdog_(outside.serves_vdis_ ? make_shard_watchdog(options.node) : nullptr),
        reactor_(io_, options.disk.engine != DiskEngineKind::threads),
        guests_(io_, effects_, options.vhost),
        worker_(with_own_sockets(options.node), index, pool),
        streams_(reactor_, worker_, effects_, pool, log_),
        driver_({*this, worker_, effects_, reactor_, streams_, guests_, inboxes, log_}, index,
                outside.serves_vdis_ ? options.poll : 0) {
    guests_.serve(worker_);
    if (options.keys) streams_.use_keys(options.keys);
  }

 private:
  friend class WorkerThread;
  struct Disk {
    std::shared_ptr<DataDirectory> directory;
    std::shared_ptr<WatchedDisk> watched;
    bool closed = false;  // and something is still in flight
    DiskDriver& driver() const { return *watched->driver; }
  };

  NodeOptions with_own_sockets(NodeOptions options) {
    if (options.vhost_sockets) options.vhost_sockets = &guests_;
    return options;
  }

  void run() {
    const auto work = asio::make_work_guard(io_);
    while (!ends_) {
      if (watchdog_) watchdog_->beat();
      driver_.take_turn();
      std::erase_if(disks_,
                    [](const auto& each) { return each.second.closed && each.second.driver().in_flight() == 0; });
      for (const auto& [number, disk] : disks_) disk.watched->arm(driver_);
      driver_.wait();
    }
  }

  Disk& open(std::uint8_t number) {
    Drive drive = [&] {
      const std::lock_guard lock(outside_.mutex_);
      return std::move(outside_.given_.extract(number).mapped());
    }();
    drive.options.ring = reactor_.ring();
    if (drive.options.engine == DiskEngineKind::uring) drive.options.engine = DiskEngineKind::automatic;  // cannot fail
    std::unique_ptr<DiskDriver> made = DiskDriver::create(std::move(drive.options), pool_, log_).value();
    if (drive.after_error) made->rescue_cached_pages();
    return disks_[number] = {std::move(drive.directory), std::make_shared<WatchedDisk>(io_, std::move(made))};
  }

  void report_health() {
    const std::lock_guard lock(outside_.mutex_);
    outside_.unanswered_looks_ = 0;
    std::erase_if(outside_.health_, [&](const auto& each) { return !outside_.given_.contains(each.first); });
    for (const auto& [number, disk] : disks_)
      outside_.health_[number] = {static_cast<Time>(disk.driver().oldest().count()), disk.driver().syncs()};
  }

  void on_store_order(const LoopOrder& order) override {
    if (std::holds_alternative<LoopOrder::Open>(order.what))
      open(order.disk);
    else
      disks_.at(order.disk).closed = true;
  }

  void perform(Effects& effects) override {
    for (DiskOp& op : effects.disk) {
      if (op.file == cache_file && !disks_.contains(cache_file.disk)) open(cache_file.disk);
      if (const auto at = disks_.find(op.file.disk); at != disks_.end()) at->second.driver().start(std::move(op));
    }
  }

  bool disks_pending() const override {
    return std::ranges::any_of(disks_,
                               [](const auto& each) { return !each.second.closed && each.second.driver().pending(); });
  }

  void poll_disks(std::vector<DiskDone>& done, std::size_t budget) override {
    for (const auto& [number, disk] : disks_) disk.driver().poll(done, disk.closed ? 0 : budget);
  }

  WorkerThread& outside_;
  BufferPool& pool_;
  Log log_;
  asio::io_context io_{BOOST_ASIO_CONCURRENCY_HINT_UNSAFE_IO};
  std::unique_ptr<Watchdog> watchdog_;
  Reactor reactor_;
  Effects effects_;
  std::map<std::uint8_t, Disk> disks_;
  VhostDriver guests_;
  Worker worker_;
  StreamDriver streams_;
  ShardDriver driver_;
  std::atomic<bool> ends_{false};
};

WorkerThread::WorkerThread(const LoopOptions& options, ShardIndex index, BufferPool& pool, ShardInboxes& inboxes,
                           const Log& log)
    : serves_vdis_(index < options.node.shards),
      own_(std::make_unique<Own>(*this, options, index, pool, inboxes, log)),
      thread_([this] {
        own_->run();
        const std::lock_guard lock(mutex_);
        own_.reset();  // the kernel ends what a thread has begun when that thread ends
      }) {
  const std::string name = (serves_vdis_ ? "sheep-shard" : "sheep-loop") + std::to_string(index);
  ::pthread_setname_np(thread_.native_handle(), name.c_str());
}

WorkerThread::~WorkerThread() {
  {
    const std::lock_guard lock(mutex_);
    own_->ends_ = true;
    own_->io_.stop();
    own_->reactor_.wake();
  }
  thread_.join();
}

void WorkerThread::post(std::move_only_function<void()> work) {
  const std::lock_guard lock(mutex_);
  asio::post(own_->io_, std::move(work));
  own_->reactor_.wake();
}

void WorkerThread::give(std::uint8_t number, Drive drive) {
  const std::lock_guard lock(mutex_);
  given_[number] = std::move(drive);
  health_[number] = {};
}

void WorkerThread::use_keys(std::shared_ptr<const secure::Keys> keys) {
  post([this, keys = std::move(keys)] { own_->streams_.use_keys(keys); });
}

// Looks are counted instead of the time: a process that was stopped has not looked either.
std::map<std::uint8_t, WorkerThread::Health> WorkerThread::look() {
  const Time still = seconds(unanswered_looks_++);
  if (still == 0) post([this] { own_->report_health(); });
  const std::lock_guard lock(mutex_);
  auto all = health_;
  for (auto& [number, health] : all) health.oldest += serves_vdis_ ? 0 : still;
  return all;
}

}  // namespace sd::runtime
