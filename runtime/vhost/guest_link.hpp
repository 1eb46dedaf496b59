// A vhost-user connection on a Unix socket, and the file descriptors that are passed over it.
#pragma once
#include <atomic>
#include <boost/asio.hpp>
#include <functional>

#include "core/vhost/system.hpp"
#include "runtime/vhost/pending_signals.hpp"

namespace sd::runtime {

class GuestLink final : public vhost::Link {
 public:
  // Owns the connected, non-blocking socket `fd`. `signals` must outlive the link's files.
  GuestLink(boost::asio::io_context& io, int fd, PendingSignals& signals);
  GuestLink(const GuestLink&) = delete;
  GuestLink& operator=(const GuestLink&) = delete;
  ~GuestLink();

  std::function<void(std::uint32_t queue)> on_kick;

  // The number of bytes, 0 if none has arrived, or nothing at the end of the connection.
  std::optional<std::size_t> receive(std::span<std::byte> to);
  // Calls `ready` once, possibly after the link is gone. False: the socket cannot be watched.
  bool wait(std::function<void()> ready);

  vhost::File& socket() override;
  std::vector<std::unique_ptr<vhost::File>> take_files() override { return std::exchange(received_, {}); }
  vhost::Result<std::unique_ptr<vhost::File>> create_memory(std::size_t size) override;
  bool memory_lost() const override { return memory_lost_; }

 private:
  class Descriptor;

  boost::asio::io_context& io_;
  PendingSignals& signals_;
  std::atomic<bool> memory_lost_ = false;
  std::unique_ptr<Descriptor> socket_;
  std::vector<std::unique_ptr<vhost::File>> received_;
};

}  // namespace sd::runtime
