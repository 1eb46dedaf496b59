#include "runtime/node/shard_disks.hpp"

#include <unistd.h>

#include <algorithm>

#include "runtime/os/clock.hpp"

namespace sd::runtime {

std::expected<void, std::string> ShardDisks::open(std::uint8_t number, DiskDriverOptions options,
                                                  std::shared_ptr<void> lock) {
  options.ring = reactor_.ring();
  if (number != 0) {
    thread(number).open(std::move(options), std::move(lock));
    return {};
  }
  auto driver = DiskDriver::create(std::move(options), pool_, log_);
  if (!driver) return std::unexpected(std::move(driver.error()));
  log_.debug(std::string("I/O engine: ") + (*driver)->engine_name());
  if ((*driver)->wait_fd() >= 0) event_.assign(::dup((*driver)->wait_fd()));
  own_ = std::move(*driver);
  return {};
}

DriveThread& ShardDisks::thread(std::uint8_t number) {
  auto& thread = threads_[number];
  if (!thread) thread = std::make_unique<DriveThread>(pool_, log_, bell_, poll_);
  return *thread;
}

void ShardDisks::close(std::uint8_t number, DriveThread::Job last) {
  auto found = threads_.extract(number);
  if (found) closing_.emplace_back(std::move(found.mapped()))->close(std::move(last));
}

void ShardDisks::forget_closed() {
  std::erase_if(closing_, [](const auto& thread) { return thread->try_finish(); });
}

bool ShardDisks::close_all() {
  while (!threads_.empty()) close(threads_.begin()->first);
  own_.reset();
  return close_drives(std::exchange(closing_, {}));
}

void ShardDisks::start(DiskOp&& op) {
  if (op.file.disk == 0 && own_) return own_->start(std::move(op));
  if (const auto at = threads_.find(op.file.disk); at != threads_.end()) at->second->start(std::move(op));
}

void ShardDisks::poll(std::vector<DiskDone>& done, std::size_t budget) {
  for (const auto& [number, thread] : threads_) thread->poll(done, budget);
  if (own_) own_->poll(done, budget);
}

bool ShardDisks::pending() const {
  return (own_ && own_->pending()) ||
         std::ranges::any_of(threads_, [](const auto& each) { return each.second->pending(); });
}

Time ShardDisks::arm() {
  if (!armed_ && event_.is_open() && own_->in_flight() > 0) {
    armed_ = true;
    event_.async_wait(boost::asio::posix::stream_descriptor::wait_read, [this](boost::system::error_code error) {
      if (!error) armed_ = false;
    });
  }
  const bool starved = (own_ && own_->starved()) ||
                       std::ranges::any_of(threads_, [](const auto& each) { return each.second->starved(); });
  return starved ? steady_now() + milliseconds(DiskDriver::starved_retry.count()) : never;
}

std::map<std::uint8_t, ShardDisks::Health> ShardDisks::health() const {
  std::map<std::uint8_t, Health> all;
  if (own_) all[0] = {static_cast<Time>(own_->oldest().count()), own_->syncs()};
  for (const auto& [number, thread] : threads_)
    all[number] = {static_cast<Time>(thread->oldest().count()), thread->syncs()};
  return all;
}

}  // namespace sd::runtime
