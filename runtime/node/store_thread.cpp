#include "runtime/node/store_thread.hpp"

#include <poll.h>
#include <pthread.h>

#include <algorithm>
#include <set>

#include "runtime/os/clock.hpp"

namespace sd::runtime {

namespace {
constexpr std::size_t report_budget = 256u << 10;  // bytes of disk operations started before reports are sent
constexpr unsigned batches_at_once = 32;
}  // namespace

struct StoreThread::Own {
  explicit Own(BufferPool& pool) : loop(pool) {}
  std::map<std::uint8_t, Disk> disks;
  std::set<std::uint8_t> closed;  // and something is still under way
  StoreLoop loop;
  StoreLoop::Effects effects;
  std::vector<LoopOrder> orders;
  std::vector<DiskDone> done;
  std::vector<pollfd> waits;
};

StoreThread::StoreThread(unsigned number, BufferPool& pool)
    : own_(std::make_unique<Own>(pool)), thread_([this] { run(); }) {
  ::pthread_setname_np(thread_.native_handle(), ("sheep-loop" + std::to_string(number)).c_str());
}

StoreThread::~StoreThread() {
  end_ = true;
  orders_.wake();
  thread_.join();
}

void StoreThread::give(std::uint8_t number, Disk disk) {
  const std::lock_guard lock(mutex_);
  given_[number] = std::move(disk);
  health_[number] = {};
}

// Looks are counted instead of the time: a process that was stopped has not looked either.
std::map<std::uint8_t, StoreThread::Health> StoreThread::look() {
  const Time still = seconds(unanswered_looks_++);
  orders_.wake();
  const std::lock_guard lock(mutex_);
  auto all = health_;
  for (auto& [number, health] : all) health.oldest += still;
  return all;
}

// --- The thread

void StoreThread::run() {
  while (!end_) {
    const bool busy = step();
    if (unanswered_looks_ > 0) answer_look();
    if (!busy) sleep();
  }
  own_.reset();  // the kernel ends what a thread has begun when that thread ends
}

// True: there is more to do at once.
bool StoreThread::step() {
  auto& [disks, closed, loop, effects, orders, done, waits] = *own_;
  for (auto& [number, disk] : disks) disk.driver->poll(done, closed.contains(number) ? 0 : report_budget);
  const Time now = steady_now();
  for (DiskDone& each : done) loop.on_disk(now, std::move(each), effects);
  done.clear();
  for (unsigned i = 0; i < batches_at_once && orders_.take(orders); ++i)
    for (LoopOrder& order : orders) obey(now, std::move(order));
  loop.tick(now, effects);
  loop.end_step(now, effects);
  reports_.send(effects.reports);
  for (DiskOp& op : effects.disk) disks.at(op.file.disk).driver->start(std::move(op));
  effects.disk.clear();
  std::erase_if(closed, [this](std::uint8_t number) {
    return own_->disks.at(number).driver->in_flight() == 0 && own_->disks.erase(number) > 0;
  });
  return std::ranges::any_of(
      disks, [this](const auto& each) { return each.second.driver->pending() && !own_->closed.contains(each.first); });
}

void StoreThread::obey(Time now, LoopOrder&& order) {
  if (std::holds_alternative<LoopOrder::Open>(order.what)) {
    const std::lock_guard lock(mutex_);
    own_->disks.insert(given_.extract(order.disk));
  }
  if (std::holds_alternative<LoopOrder::Close>(order.what)) own_->closed.insert(order.disk);
  own_->loop.on_order(now, std::move(order), own_->effects);
}

void StoreThread::answer_look() {
  const std::lock_guard lock(mutex_);
  unanswered_looks_ = 0;
  std::erase_if(health_, [&](const auto& each) { return !given_.contains(each.first); });
  for (const auto& [number, disk] : own_->disks)
    health_[number] = {static_cast<Time>(disk.driver->oldest().count()), disk.driver->syncs()};
}

void StoreThread::sleep() {
  const Time now = steady_now();
  Time most = std::clamp(own_->loop.next_deadline(), now, now + seconds(10)) - now;
  if (!own_->effects.reports.empty()) most = std::min(most, microseconds(100));  // the node is behind
  std::vector<pollfd>& waits = own_->waits;
  waits.assign(1, {orders_.wait_fd(), POLLIN, 0});
  for (const auto& [number, disk] : own_->disks) {
    if (disk.driver->in_flight() > 0) waits.push_back({disk.driver->wait_fd(), POLLIN, 0});
    if (disk.driver->starved()) most = std::min(most, milliseconds(DiskDriver::starved_retry.count()));
  }
  const timespec timeout{static_cast<time_t>(most / seconds(1)), static_cast<long>(most % seconds(1))};
  if (orders_.may_sleep()) ::ppoll(waits.data(), waits.size(), &timeout, nullptr);
  orders_.stay_awake();
  if (waits.front().revents != 0) orders_.on_readable();
}

}  // namespace sd::runtime
