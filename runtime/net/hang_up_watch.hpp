// Reports sockets whose peer has stopped sending, even if bytes that it sent earlier are still unread. Reading shows
// the end of a stream only after those bytes, and they may be writes of a client that died long ago.
#pragma once
#include <boost/asio.hpp>
#include <functional>

#include "core/base/ids.hpp"

namespace sd::runtime {

class HangUpWatch {
 public:
  // `on_hang_up` is called once for each stream, from a handler of `io` or from `poll`.
  HangUpWatch(boost::asio::io_context& io, std::function<void(StreamId)> on_hang_up);

  // False if the system has no resources for it. Closing the socket ends the watch.
  bool watch(int fd, StreamId stream);
  void unwatch(int fd);
  // Reports the hang-ups that have happened by now. One system call.
  void poll();

 private:
  bool open();
  void wait();

  boost::asio::posix::stream_descriptor epoll_;
  std::function<void(StreamId)> on_hang_up_;
};

}  // namespace sd::runtime
