// Where a node's loop waits: docs/design/io-path.md.
//
// With a ring, the sockets and drives use it, and one system call submits a turn's requests and waits. Asio keeps the
// timers, signals and other descriptors, and the ring watches its epoll descriptor. Without a ring Asio does it all.
#pragma once
#include <boost/asio.hpp>
#include <functional>
#include <memory>
#include <vector>

#include "core/base/time.hpp"
#include "runtime/node/uring.hpp"

namespace sd::runtime {

class Reactor {
 public:
  using Handler = std::move_only_function<void()>;
  // A request of the ring whose handler runs in the turn after its completion.
  struct Wait : UringRequest {
    Handler handler;
  };

  // `wants_ring`: use one if the system allows it.
  Reactor(boost::asio::io_context& io, bool wants_ring);
  ~Reactor();

  [[nodiscard]] boost::asio::io_context& io() const { return io_; }
  [[nodiscard]] const std::shared_ptr<Uring>& ring() const { return ring_; }  // may be null

  // Runs the handlers that are ready. False if nothing has happened.
  bool poll();
  // Likewise, but sleeps first if none is: until `deadline` of steady_now() at most.
  void wait(Time deadline = never);

  // The handler runs in the next turn.
  void defer(Handler handler) { deferred_.push_back(std::move(handler)); }
  // For any thread, after asio::post: the ring does not notice posted handlers.
  void wake();
  // False if Asio is known to have no unhandled event.
  [[nodiscard]] bool may_have_events() const {
    return asio_has_more_ || !asio_events_.in_flight || ring_->has_completions();
  }

  io_uring_sqe* begin(Wait& wait);
  // Its handler never runs.
  void end(Wait& wait);

 private:
  void watch_asio();
  void wait_in_asio(Time deadline, Time now);
  bool is_busy(Time now);
  bool run_handlers();

  boost::asio::io_context& io_;
  boost::asio::posix::stream_descriptor wake_;
  boost::asio::steady_timer timer_{io_};  // without a ring
  Time timer_at_ = never;
  std::shared_ptr<Uring> ring_;
  int asio_fd_ = -1;
  Wait asio_events_;
  bool asio_has_more_ = true;  // it may have queued handlers
  std::vector<UringRequest*> ended_;
  std::vector<Handler> deferred_;
  std::vector<Handler> running_;
  Time counted_since_ = 0;
  unsigned waits_ = 0;  // since then
  bool was_busy_ = false;
};

}  // namespace sd::runtime
