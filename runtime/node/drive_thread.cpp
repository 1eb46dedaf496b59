#include "runtime/node/drive_thread.hpp"

#include <fmt/format.h>
#include <poll.h>
#include <pthread.h>

#include <algorithm>
#include <array>

#include "runtime/node/extent_image.hpp"
#include "runtime/os/clock.hpp"
#include "runtime/os/polling.hpp"
#include "runtime/os/threads.hpp"

namespace sd::runtime {

namespace {
constexpr std::size_t drive_turn_bytes = 256U << 10;  // of operations started before results are handed back
constexpr Time drive_report_interval = milliseconds(100);
constexpr auto closing_timeout = std::chrono::seconds(3);  // below the least --disk-timeout
}  // namespace

class DriveThread::Own {
 public:
  explicit Own(DriveThread& outside) : outside_(outside), polling_(outside.poll_) {}

  void open(DiskDriverOptions options, std::shared_ptr<void> lock) {
    lock_ = std::move(lock);
    if (options.engine != DiskEngineKind::threads) ring_ = Uring::create().value_or(nullptr);
    options.ring = ring_;
    if (!ring_) options.engine = DiskEngineKind::threads;
    driver_ = DiskDriver::create(std::move(options), outside_.pool_, outside_.log_).value();
  }

  void close(Job& last) {
    driver_.reset();
    if (last) last();
    ends_ = true;
  }

  void run() {
    ::pthread_setname_np(::pthread_self(), "sheep-drive");
    while (!ends_) {
      const Time now = steady_now();
      outside_.busy_since_.store(now, std::memory_order_relaxed);
      take_requests();
      const bool more = driver_ && perform();
      if (now >= report_at_) report(now);
      if (!more && !ends_) wait();
    }
    done_.clear();
    ring_.reset();
    lock_.reset();
    outside_.ended_ = true;
  }

 private:
  void take_requests() {
    while (outside_.requests_.take(batch_)) {
      worked_ = true;
      for (Request& request : batch_)
        if (auto* op = std::get_if<DiskOp>(&request))
          driver_->start(std::move(*op));
        else
          std::get<Job>(request)();
    }
  }

  // True if there is more to do at once.
  bool perform() {
    driver_->poll(done_, drive_turn_bytes);
    if (!done_.empty()) {
      worked_ = true;
      outside_.results_.send(done_);
      outside_.shard_.ring();
    }
    if (ring_) ring_->submit();
    return (ring_ && ring_->take_news()) || driver_->pending();
  }

  // Finding the oldest operation takes too long for each turn.
  void report(Time now) {
    if (!driver_) return;
    const auto age = static_cast<Time>(driver_->oldest().count());
    const std::lock_guard lock(outside_.mutex_);
    outside_.oldest_since_ = age == 0 ? never : steady_now() - age;
    outside_.syncs_ = driver_->syncs();
    report_at_ = now + drive_report_interval;
    worked_ = driver_->in_flight() > 0;
  }

  [[nodiscard]] bool has_input() const { return !outside_.requests_.empty() || (ring_ && ring_->has_completions()); }

  void wait() {
    outside_.busy_since_.store(never, std::memory_order_relaxed);
    const Time began = steady_now();
    // Only a system call shows the results of the thread engine.
    const Time until = began + (ring_ ? polling_.window() : 0);
    while (!has_input() && steady_now() < until) {
    }
    if (!has_input()) sleep();
    polling_.waited(steady_now() - began);
  }

  void sleep() {
    Doorbell& bell = *outside_.bell_;
    std::array<pollfd, 3> waits{{{bell.fd(), POLLIN, 0},
                                 {ring_ ? ring_->fd() : -1, POLLIN, 0},
                                 {driver_ ? driver_->wait_fd() : -1, POLLIN, 0}}};
    const bool returns = driver_ && (worked_ || driver_->starved());
    const int timeout_ms = !done_.empty() ? 1 : returns ? static_cast<int>(DiskDriver::starved_retry.count()) : -1;
    bell.set_asleep(true);
    if (!has_input()) ::poll(waits.data(), waits.size(), timeout_ms);
    bell.set_asleep(false);
    if (eventfd_t rings = 0; waits[0].revents != 0) ::eventfd_read(bell.fd(), &rings);
  }

  DriveThread& outside_;
  Polling polling_;
  std::shared_ptr<void> lock_;
  std::shared_ptr<Uring> ring_;
  std::unique_ptr<DiskDriver> driver_;
  std::vector<Request> batch_;
  std::vector<DiskDone> done_;  // not empty between turns: the mailbox was full
  Time report_at_ = 0;
  bool worked_ = false;  // the last report may be outdated
  bool ends_ = false;
};

DriveThread::DriveThread(BufferPool& pool, Log log, Doorbell& shard, Time poll)
    : pool_(pool), log_(std::move(log)), shard_(shard), poll_(poll), own_(std::make_unique<Own>(*this)) {}

DriveThread::~DriveThread() {
  direct_.reset();
  close();
  while (thread_.joinable() && !try_finish()) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  if (thread_.joinable()) thread_.join();
}

void DriveThread::open(DiskDriverOptions options, std::shared_ptr<void> lock) {
  if (options.ring && options.image && options.image->is_device() && options.image->is_direct())
    direct_ = DiskDriver::create_nowait(options, pool_, log_);
  shard_ring_ = std::move(options.ring);
  run([this, options = std::move(options), lock = std::move(lock)]() mutable {
    own_->open(std::move(options), std::move(lock));
  });
}

void DriveThread::run(Job job) {
  unsent_.emplace_back(std::move(job));
  send();
}

void DriveThread::close(Job last) {
  if (std::exchange(closing_, true)) return;
  std::erase_if(unsent_, [](const Request& request) { return std::holds_alternative<DiskOp>(request); });
  last_ = [this, last = std::move(last)]() mutable { own_->close(last); };
  try_finish();
}

bool DriveThread::try_finish() {
  if (direct_) {
    shard_ring_->submit();
    direct_->poll(taken_, 0);
    if (direct_->in_flight() > 0) return false;
    direct_.reset();
  }
  if (last_) unsent_.emplace_back(std::exchange(last_, nullptr));
  send();
  return ended_;
}

void DriveThread::start(DiskOp&& op) {
  if (closing_) return;
  if (direct_ && direct_->may_try(op)) return direct_->start(std::move(op));
  unsent_.emplace_back(std::move(op));
}

void DriveThread::poll(std::vector<DiskDone>& done, std::size_t budget) {
  if (closing_) return;
  if (direct_) {
    direct_->poll(done, budget);
    for (DiskOp& op : direct_->refused()) unsent_.emplace_back(std::move(op));
    direct_->refused().clear();
  }
  send();
  while (results_.take(taken_)) std::ranges::move(taken_, std::back_inserter(done));
}

void DriveThread::send() {
  if (unsent_.empty() || (!thread_.joinable() && !start_thread())) return;
  retry_at_ = requests_.send(unsent_) ? 0 : steady_now();
  bell_->ring();
}

bool DriveThread::start_thread() {
  if (steady_now() < retry_at_) return false;
  const int error = bell_.emplace().fd() < 0 ? errno : try_start_thread(thread_, [this] { own_->run(); });
  if (error == 0) return true;
  if (retry_at_ == 0) log_.warning(fmt::format("a drive waits for its thread: {}", thread_shortage(error)));
  retry_at_ = steady_now() + milliseconds(DiskDriver::starved_retry.count());
  return false;
}

bool DriveThread::pending() const {
  if (closing_) return false;
  return (!unsent_.empty() && retry_at_ == 0) || !results_.empty() || (direct_ && direct_->pending());
}

bool DriveThread::starved() const { return retry_at_ != 0; }

std::chrono::nanoseconds DriveThread::oldest() const {
  const std::lock_guard lock(mutex_);
  const Time since = std::min(oldest_since_, busy_since_.load(std::memory_order_relaxed));
  const Time now = steady_now();
  const std::chrono::nanoseconds age(now - std::min(since, now));
  return direct_ ? std::max(age, direct_->oldest()) : age;
}

Latencies DriveThread::syncs() const {
  const std::lock_guard lock(mutex_);
  return syncs_;
}

bool close_drives(std::vector<std::unique_ptr<DriveThread>> drives) {
  for (const auto& drive : drives) drive->close();
  const auto is_closed = [](const auto& drive) { return drive->try_finish() || drive->is_unstarted(); };
  const auto hangs = [](const auto& drive) { return drive->oldest() >= closing_timeout; };
  for (;;) {
    std::erase_if(drives, is_closed);
    if (std::ranges::all_of(drives, hangs)) break;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  for (auto& drive : drives) (void)drive.release();
  return drives.empty();
}

}  // namespace sd::runtime
