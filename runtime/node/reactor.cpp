#include "runtime/node/reactor.hpp"

#include <liburing.h>
#include <poll.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "runtime/os/clock.hpp"

namespace sd::runtime {

namespace {

constexpr unsigned asio_handlers_per_turn = 16;
constexpr Time busy_window = milliseconds(250);
constexpr unsigned busy_waits = 64;  // in one window

// The epoll descriptor that watches `fd`, or -1. Asio does not expose its own; see proc_pid_fdinfo(5).
int epoll_watching(int fd) {
  std::error_code error;
  for (std::filesystem::directory_iterator at("/proc/self/fdinfo", error), end; at != end; at.increment(error)) {
    std::ifstream info(at->path());
    int watched = -1;
    for (std::string word; info >> word;)
      if (word == "tfd:" && info >> watched && watched == fd) return std::stoi(at->path().filename());
  }
  return -1;
}

}  // namespace

Reactor::Reactor(boost::asio::io_context& io, bool wants_ring) : io_(io), wake_(io) {
  if (!wants_ring) return;
  auto ring = Uring::create();
  const int event = ring && (*ring)->takes_sockets() ? ::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC) : -1;
  if (event < 0) return;
  wake_.assign(event);
  asio_fd_ = epoll_watching(event);
  if (asio_fd_ >= 0) ring_ = std::move(*ring);
}

Reactor::~Reactor() { end(asio_events_); }

// Asio watches descriptors edge-triggered, so nobody has to read the counter.
void Reactor::wake() {
  if (ring_) ::eventfd_write(wake_.native_handle(), 1);
}

io_uring_sqe* Reactor::begin(Wait& wait) {
  wait.ended = &ended_;
  return ring_->add(wait);
}

void Reactor::end(Wait& wait) {
  if (wait.in_flight) ring_->cancel(wait);
  std::ranges::replace(ended_, &wait, nullptr);
  wait.handler = nullptr;
}

void Reactor::watch_asio() {
  if (!asio_events_.in_flight) ::io_uring_prep_poll_add(begin(asio_events_), asio_fd_, POLLIN);
}

bool Reactor::poll() {
  if (ring_) {
    watch_asio();
    ring_->submit();
  }
  return run_handlers();
}

// Only a nearer deadline moves the timer: a wake-up that is too early costs less than a move for each request.
void Reactor::wait_in_asio(Time deadline, Time now) {
  if (deadline < timer_at_) {
    timer_at_ = deadline;
    timer_.expires_after(std::chrono::nanoseconds(deadline - now));
    timer_.async_wait([this](boost::system::error_code error) {
      if (!error) timer_at_ = never;
    });
  }
  io_.run_one();
}

void Reactor::wait(Time deadline) {
  const Time now = steady_now();
  if (!deferred_.empty() || asio_has_more_ || deadline <= now) {
    poll();
    return;
  }
  if (!ring_) return wait_in_asio(deadline, now);
  if (!ring_->has_news()) {
    watch_asio();
    const Time most = std::min(deadline - now, seconds(3600));
    const timespec timeout{static_cast<time_t>(most / seconds(1)), static_cast<long>(most % seconds(1))};
    // Linux counts a sleep inside the ring as iowait, which an idle node must not show.
    if (is_busy(now)) {
      ring_->wait(timeout);
    } else {
      ring_->submit();
      pollfd completions{ring_->fd(), POLLIN, 0};
      if (!ring_->has_news()) ::ppoll(&completions, 1, &timeout, nullptr);
      ring_->submit();
    }
  }
  run_handlers();
}

bool Reactor::is_busy(Time now) {
  if (now - counted_since_ >= busy_window) {
    counted_since_ = now;
    was_busy_ = std::exchange(waits_, 0) >= busy_waits;
  }
  return ++waits_ >= busy_waits || was_busy_;
}

bool Reactor::run_handlers() {
  const std::size_t ended = ended_.size();
  const bool news = ring_ && ring_->take_news();
  running_.swap(deferred_);
  unsigned of_asio = 0;
  if (!asio_events_.in_flight || asio_has_more_) {
    while (of_asio < asio_handlers_per_turn && io_.poll_one() > 0) ++of_asio;
    asio_has_more_ = of_asio == asio_handlers_per_turn;
  }
  // Handlers may append to the list, and clear entries.
  for (std::size_t i = 0; i < ended; ++i)
    if (auto* wait = static_cast<Wait*>(ended_[i]); wait && wait->handler) std::exchange(wait->handler, nullptr)();
  ended_.erase(ended_.begin(), ended_.begin() + static_cast<std::ptrdiff_t>(ended));
  for (Handler& handler : running_) handler();
  const bool ran = news || of_asio > 0 || !running_.empty();
  running_.clear();
  return ran;
}

}  // namespace sd::runtime
