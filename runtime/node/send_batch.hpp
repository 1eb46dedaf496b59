// Non-blocking sends to several sockets with one system call.
#pragma once
#include <liburing.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <span>

#include "runtime/node/uring.hpp"

namespace sd::runtime {

// One gathering write.
struct Send : UringRequest {
  static constexpr std::size_t max_segments = 64;
  static constexpr int flags = MSG_DONTWAIT | MSG_NOSIGNAL;

  void operator()(std::span<const std::byte> bytes) {
    message.msg_iov = segments.data();
    segments[message.msg_iovlen++] = {const_cast<std::byte*>(bytes.data()), bytes.size()};
    size += bytes.size();
  }

  int fd = -1;
  std::size_t size = 0;
  msghdr message{};
  std::array<iovec, max_segments> segments;
};

// With MSG_DONTWAIT a send completes while it is submitted. The ring's other new entries start too.
inline void send_batch(Uring& ring, std::span<Send> sends) {
  for (Send& send : sends)
    if (send.size > 0) ::io_uring_prep_sendmsg(ring.add(send), send.fd, &send.message, Send::flags);
  ring.submit();
  while (std::ranges::any_of(sends, &Send::in_flight)) ring.wait();
}

}  // namespace sd::runtime
