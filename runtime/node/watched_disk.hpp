// A DiskDriver whose results wake a reactor.
#pragma once
#include <unistd.h>

#include "runtime/node/disk_driver.hpp"
#include "runtime/node/shard_driver.hpp"

namespace sd::runtime {

class WatchedDisk : public std::enable_shared_from_this<WatchedDisk> {
 public:
  WatchedDisk(asio::io_context& io, std::unique_ptr<DiskDriver> made) : driver(std::move(made)), event(io) {
    if (driver->wait_fd() >= 0) event.assign(::dup(driver->wait_fd()));
  }

  // Before each wait.
  void arm(ShardDriver& shard) {
    if (driver->starved()) shard.wake_by(steady_now() + milliseconds(DiskDriver::starved_retry.count()));
    if (armed_ || !event.is_open() || driver->in_flight() == 0) return;
    armed_ = true;
    event.async_wait(asio::posix::stream_descriptor::wait_read, [weak = weak_from_this()](boost::system::error_code) {
      if (const auto self = weak.lock()) self->armed_ = false;
    });
  }

  std::unique_ptr<DiskDriver> driver;
  asio::posix::stream_descriptor event;

 private:
  bool armed_ = false;
};

}  // namespace sd::runtime
