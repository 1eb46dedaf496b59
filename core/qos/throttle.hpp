// Holds this node's requests to limited VDIs until their owners permit them (permits.hpp).
//
// A request waits before it enters the gateway. So it takes no memory at the owner, no handover, snapshot or lock waits
// for it, and it is charged once however often the gateway retries it.
//
// Each VDI has one queue, and one permit request in flight for a batch at its front.
#pragma once
#include <deque>
#include <map>
#include <string_view>

#include "core/cluster/io_limits_rates.hpp"
#include "core/cluster/state.hpp"
#include "core/qos/effects.hpp"

namespace sd::qos {

class Throttle {
 public:
  // A batch is one request, or as many as the limit allows in this time. With a longer round trip to the owner, a node
  // stays below the limit.
  static constexpr Time batch_time = milliseconds(25);

  Throttle(Incarnation incarnation, const cluster::State& state)
      : state_(state), last_id_(starts_of(incarnation) << 40) {}

  bool applies_to(const IoRequest& io) const {
    return state_.io_limits.contains(io.created_index) && is_metered(io) && !io.on_credit;
  }
  // The request comes out once, as permitted or as dropped.
  void submit(Time now, Submission&& request, Effects& out);
  // False if the request does not wait here.
  bool abandon(std::uint64_t known_as, std::uint64_t ticket, Effects& out);
  void on_reply(Time now, const peer::PermitReply& reply, Effects& out);
  // After each change of the state, and about every 100 ms.
  void tick(Time now, Effects& out);

  // Requests wait, and the owner has replied lately.
  bool is_throttled(Time now, std::uint64_t known_as) const;
  std::size_t waiting() const;
  std::uint64_t delayed() const { return delayed_; }  // requests, since the start
  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state() const;

 private:
  struct Waiting {
    Submission request;
    Time since = 0;
  };
  struct Queue {
    std::deque<Waiting> requests;
    std::size_t batch = 0;     // requests that `asked` covers; 0: nothing is asked for
    cluster::IoLimits limits;  // by which the batch was made
    peer::PermitRequest asked;
    NodeId asked_node = 0;
    Time retry_at = 0;
    Time throttled_until = 0;
  };

  void ask(Time now, Queue& queue, Effects& out);
  void release_locked_out(Queue& queue, Effects& out) const;
  void make_batch(Queue& queue, const cluster::IoLimits& limits);
  void release(Time now, Queue& queue, std::size_t count, Effects& out);

  const cluster::State& state_;
  std::uint64_t last_id_;
  std::uint64_t delayed_ = 0;
  std::map<std::uint64_t, Queue> queues_;  // by known_as
};

}  // namespace sd::qos
