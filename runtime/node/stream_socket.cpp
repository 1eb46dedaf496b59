#include "runtime/node/stream_socket.hpp"

#include <liburing.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

namespace sd::runtime {

namespace {
constexpr std::size_t read_ahead_bytes = 17U << 10;  // 16 KB of payload with its header
constexpr unsigned bursts_before_read_ahead = 16;    // so that idle connections need no buffer
}  // namespace

StreamSocket::StreamSocket(Reactor& reactor, int fd) : reactor_(reactor), fd_(fd) {
  if (!reactor.ring()) descriptor_.emplace(reactor.io(), fd);
}

void StreamSocket::close() {
  if (fd_ < 0) return;
  const int fd = std::exchange(fd_, -1);
  // A request in flight would keep the connection open.
  reactor_.end(readable_);
  reactor_.end(writable_);
  if (!descriptor_) ::close(fd);
  descriptor_.reset();
}

int StreamSocket::release(std::vector<std::byte>& unread) {
  reactor_.end(readable_);
  reactor_.end(writable_);
  take_result();
  unread.assign(ahead_.begin(), ahead_.end());
  if (descriptor_) descriptor_->release();
  return std::exchange(fd_, -1);
}

void StreamSocket::put_back(std::span<const std::byte> unread) {
  if (unread.empty()) return;
  buffer_ = std::make_unique_for_overwrite<std::byte[]>(read_ahead_bytes);
  ahead_ = {buffer_.get(), std::ranges::copy(unread, buffer_.get()).out};
}

void StreamSocket::wait_in_asio(Descriptor::wait_type type, Reactor::Handler handler) {
  descriptor_->async_wait(type, [ready = std::move(handler)](boost::system::error_code error) mutable {
    if (!error) ready();
  });
}

void StreamSocket::wait_write(Reactor::Handler handler) {
  if (fd_ < 0) return;
  // Most kernels end every poll of the ring at once when the peer has stopped sending.
  if (writable_.result > 0 && (writable_.result & POLLRDHUP) != 0 && !descriptor_)
    descriptor_.emplace(reactor_.io(), fd_);
  if (descriptor_) return wait_in_asio(Descriptor::wait_write, std::move(handler));
  writable_.handler = std::move(handler);
  ::io_uring_prep_poll_add(reactor_.begin(writable_), fd_, POLLOUT);
}

void StreamSocket::wait_read(Reactor::Handler handler) {
  if (fd_ < 0) return;
  if (!reactor_.ring()) return wait_in_asio(Descriptor::wait_read, std::move(handler));
  take_result();
  if (error_ == EAGAIN) error_ = 0;
  if (const std::size_t burst = std::exchange(burst_, 0); burst > 0)
    small_bursts_ = burst < read_ahead_bytes ? std::min(small_bursts_ + 1, bursts_before_read_ahead) : 0;
  readable_.handler = std::move(handler);
  io_uring_sqe* sqe = reactor_.begin(readable_);
  if (!ahead_.empty() || error_ != 0) {
    ::io_uring_prep_nop(sqe);
  } else if (small_bursts_ < bursts_before_read_ahead) {
    ::io_uring_prep_poll_add(sqe, fd_, POLLIN);
  } else {
    if (!buffer_) buffer_ = std::make_unique_for_overwrite<std::byte[]>(read_ahead_bytes);
    receiving_ = true;
    ::io_uring_prep_recv(sqe, fd_, buffer_.get(), read_ahead_bytes, 0);
  }
}

// The kernel reports the end of a stream again, but an error only once.
void StreamSocket::take_result() {
  if (readable_.in_flight || !std::exchange(receiving_, false)) return;
  const int result = readable_.result;
  if (result > 0) {
    ahead_ = {buffer_.get(), static_cast<std::size_t>(result)};
    error_ = ahead_.size() < read_ahead_bytes ? EAGAIN : 0;
  } else if (result != -ECANCELED && result != -EINTR) {
    error_ = -result;
  }
}

ssize_t StreamSocket::take_ahead(std::span<std::byte> to) {
  const std::size_t size = std::min(to.size(), ahead_.size());
  std::copy_n(ahead_.data(), size, to.data());
  ahead_ = ahead_.subspan(size);
  return static_cast<ssize_t>(size);
}

ssize_t StreamSocket::receive(std::span<std::byte> to) {
  take_result();
  if (receiving_ || (ahead_.empty() && error_ != 0)) {
    errno = receiving_ ? EAGAIN : std::exchange(error_, 0);
    return -1;
  }
  const ssize_t n = ahead_.empty() ? ::recv(fd_, to.data(), to.size(), MSG_DONTWAIT) : take_ahead(to);
  if (n > 0) burst_ += static_cast<std::size_t>(n);
  return n;
}

void StreamSocket::end_read_ahead() {
  if (receiving_) reactor_.ring()->cancel(readable_);
  take_result();
  if (error_ == EAGAIN) error_ = 0;
}

}  // namespace sd::runtime
