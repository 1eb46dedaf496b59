// What happens next: events by time, and among equals in the order in which they were scheduled, so a run has one order
// only.
#pragma once
#include <algorithm>
#include <cstdint>
#include <vector>

#include "core/base/time.hpp"

namespace sd::sim {

enum class EventKind : std::uint8_t {
  node_tick,     // a: machine, incarnation
  disk_done,     // a: machine, b: slot, incarnation
  net_syn,       // a: connection, b: serial
  net_dialed,    // likewise; c: DialResult
  net_deliver,   // likewise; c: the receiving end
  net_pump,      // likewise; c: the sending end
  net_drained,   // likewise
  net_closed,    // likewise; c: the end that is told
  client_timer,  // a: machine
  fault,         // a: fault slot
  space,         // tell the nodes how full their disks are
  phase,         // the run's own schedule
  datagram,      // a: the receiving machine, b: slot
  loop,          // a: machine, b: store loop, incarnation
};

struct Event {
  Time at = 0;
  std::uint32_t a = 0;
  std::uint32_t b = 0;
  std::uint32_t incarnation = 0;
  EventKind kind{};
  std::uint8_t c = 0;
};
static_assert(sizeof(Event) == 24);

// A sorted list whose end comes next. Most events are due soon after they are scheduled, so few are moved for one.
class EventQueue {
 public:
  void push(const Event event) {
    constexpr std::ptrdiff_t near = 8;
    if (std::ssize(events_) > near && events_.end()[-near].at <= event.at) {
      events_.insert(std::ranges::partition_point(events_, [&](const Event& e) { return e.at > event.at; }), event);
      return;
    }
    events_.emplace_back();
    auto place = events_.end() - 1;
    for (; place != events_.begin() && place[-1].at <= event.at; --place) *place = place[-1];
    *place = event;
  }
  Event pop() {
    const Event event = events_.back();
    events_.pop_back();
    return event;
  }
  bool empty() const { return events_.empty(); }
  std::size_t size() const { return events_.size(); }
  Time next_at() const { return events_.back().at; }

 private:
  std::vector<Event> events_;
};

}  // namespace sd::sim
