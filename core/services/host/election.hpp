// One node's part in electing the holder of one catalog.
//
// The exclusive lock on the catalog's VDI picks the holder and fences a former holder's writes. It does not fence reads
// from that node's caches. So a holder replies only within `lease_time` of the start of a successful read under its
// lock, and a new holder waits longer than that before it opens the catalog.
//
//   idle -> locking -> fencing -> opening -> serving <-> draining
//     ^------------------------------+-> failed -+----------+      (release)
#pragma once
#include <cstdint>

#include "core/base/time.hpp"

namespace sd::services {

inline constexpr Time lease_time = milliseconds(100);
inline constexpr Time lease_wait = lease_time + lease_time / 10;  // the extra tenth allows for clock drift

class Election {
 public:
  static constexpr Time retry_delay = milliseconds(300);  // lets a waiting node take the lock first
  static constexpr Time failure_delay = seconds(3);       // before a catalog that did not open is tried again
  // A handover holds new requests back for at most drain_time. If old ones outlast that, it is tried again later.
  static constexpr Time drain_time = seconds(1), drain_retry = seconds(20);

  enum class Goal : std::uint8_t {
    hold,
    hand_over,  // release without failing a request
    stop,       // release now
  };
  enum class Action : std::uint8_t {
    wait,     // until deadline() or the next input
    lock,     // attach the VDI exclusively and read from it; then on_locked
    open,     // write the holder record, open the catalog and start its service; then on_opened
    release,  // detach all VDIs of the catalog
  };

  // To be called when the previous action has finished.
  Action next(Time now);
  Time deadline() const;

  void set_goal(Goal goal) { goal_ = goal; }
  void set_saving(bool saving) { saving_ = saving; }  // a handover would fail the save, so it waits
  void on_locked(Time now, bool locked);
  void on_opened(Time now, bool opened);
  void on_lost() { lost_ = true; }  // of the lock, or of any other VDI of the catalog

  bool admits() const { return state_ == State::serving && !lost_ && goal_ != Goal::stop; }
  void on_request_begin() { ++in_flight_; }
  void on_request_end() { --in_flight_; }

 private:
  enum class State : std::uint8_t { idle, locking, fencing, opening, failed, serving, draining };
  Action enter(State state, Time until, Action action = Action::wait);
  bool is_wanted() const { return goal_ == Goal::hold || saving_; }

  State state_ = State::idle;
  Goal goal_ = Goal::stop;
  Time until_ = 0;  // when the state ends; while serving, when a drain may begin
  std::uint32_t in_flight_ = 0;
  bool lost_ = false, saving_ = false;
};

}  // namespace sd::services
