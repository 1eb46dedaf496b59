#include "runtime/net/hang_up_watch.hpp"

#include <sys/epoll.h>

#include <array>
#include <utility>

namespace sd::runtime {

HangUpWatch::HangUpWatch(boost::asio::io_context& io, std::function<void(StreamId)> on_hang_up)
    : epoll_(io), on_hang_up_(std::move(on_hang_up)) {
  open();
}

bool HangUpWatch::open() {
  const int made = ::epoll_create1(EPOLL_CLOEXEC);
  if (made < 0) return false;
  epoll_.assign(made);
  wait();
  return true;
}

bool HangUpWatch::watch(int fd, StreamId stream) {
  if (!epoll_.is_open() && !open()) return false;
  epoll_event event{};
  event.events = EPOLLRDHUP | EPOLLONESHOT;  // resets are always reported
  event.data.u64 = stream;
  return ::epoll_ctl(epoll_.native_handle(), EPOLL_CTL_ADD, fd, &event) == 0;
}

void HangUpWatch::unwatch(int fd) { ::epoll_ctl(epoll_.native_handle(), EPOLL_CTL_DEL, fd, nullptr); }

void HangUpWatch::wait() {
  epoll_.async_wait(boost::asio::posix::stream_descriptor::wait_read, [this](boost::system::error_code error) {
    if (error) return;
    wait();
    poll();
  });
}

void HangUpWatch::poll() {
  constexpr int batch = 16;
  std::array<epoll_event, batch> events;
  for (int count = batch; count == batch;) {
    count = ::epoll_wait(epoll_.native_handle(), events.data(), batch, 0);
    for (int i = 0; i < count; ++i) on_hang_up_(static_cast<StreamId>(events[static_cast<std::size_t>(i)].data.u64));
  }
}

}  // namespace sd::runtime
