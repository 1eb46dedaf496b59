// A non-blocking stream socket that waits through the reactor.
//
// With a ring, a socket that gets many small messages waits with a receive into a buffer of its own. That copy is
// cheaper than a system call for each message. Bulk data go straight into the caller's buffer.
#pragma once
#include <sys/types.h>

#include <optional>
#include <span>

#include "runtime/node/reactor.hpp"

namespace sd::runtime {

class StreamSocket {
 public:
  StreamSocket(Reactor& reactor, int fd);  // takes over the descriptor
  StreamSocket(const StreamSocket&) = delete;
  StreamSocket& operator=(const StreamSocket&) = delete;
  ~StreamSocket() { close(); }

  [[nodiscard]] int fd() const { return fd_; }

  // One wait of each kind at a time. A handler that Asio has already queued runs even after `close`.
  void wait_read(Reactor::Handler handler);
  void wait_write(Reactor::Handler handler);
  // As recv(2). EAGAIN may be out of date, in which case `wait_read` ends at once.
  ssize_t receive(std::span<std::byte> to);
  // Until the next `wait_read`, `receive` returns all that has arrived.
  void end_read_ahead();
  void close();
  // Gives up the descriptor, and the bytes that were read ahead.
  int release(std::vector<std::byte>& unread);
  void put_back(std::span<const std::byte> unread);  // from `release`, into a new socket

 private:
  using Descriptor = boost::asio::posix::stream_descriptor;

  void wait_in_asio(Descriptor::wait_type type, Reactor::Handler handler);
  void take_result();
  ssize_t take_ahead(std::span<std::byte> to);

  Reactor& reactor_;
  int fd_;
  std::optional<Descriptor> descriptor_;  // without a ring, or to write to a half-closed socket
  Reactor::Wait readable_;
  Reactor::Wait writable_;
  std::unique_ptr<std::byte[]> buffer_;
  bool receiving_ = false;            // `readable_` is a receive, and its result was not taken yet
  std::span<const std::byte> ahead_;  // received, and not yet handed out
  int error_ = 0;                     // what follows `ahead_`; 0: ask the kernel
  std::size_t burst_ = 0;             // bytes since the last wait
  unsigned small_bursts_ = 0;         // in a row
};

}  // namespace sd::runtime
