#include "core/services/host/election.hpp"

#include "core/base/assert.hpp"
#include "core/base/sim_bug.hpp"

namespace sd::services {

Election::Action Election::enter(State state, Time until, Action action) {
  state_ = state;
  until_ = until;
  return action;
}

Election::Action Election::next(Time now) {
  SD_ASSERT(state_ != State::locking && state_ != State::opening, "the previous action has finished");
  const bool due = now >= until_, wanted = is_wanted();
  if (state_ == State::idle) {
    lost_ = false;
    return wanted && due ? enter(State::locking, never, Action::lock) : Action::wait;
  }
  const auto release = [&] { return enter(State::idle, now + retry_delay, Action::release); };
  if (lost_ || goal_ == Goal::stop) return release();
  switch (state_) {
    case State::fencing:
      if (!wanted) return release();
      return due ? enter(State::opening, never, Action::open) : Action::wait;
    case State::failed: return due || !wanted ? release() : Action::wait;
    case State::serving:
      if (wanted || !due) return Action::wait;
      return in_flight_ == 0 ? release() : enter(State::draining, now + drain_time);
    default:
      if (!wanted && in_flight_ == 0) return release();
      return wanted || due ? enter(State::serving, now + drain_retry) : Action::wait;
  }
}

Time Election::deadline() const {
  const bool at_goal = state_ == (is_wanted() ? State::serving : State::idle);
  return at_goal ? never : until_;
}

void Election::on_locked(Time now, bool locked) {
  SD_ASSERT(state_ == State::locking, "a lock was requested");
  if (locked)
    enter(State::fencing, SD_BUG(holder_skips_lease_wait) ? now : now + lease_wait);
  else
    enter(State::idle, now + retry_delay);
}

void Election::on_opened(Time now, bool opened) {
  SD_ASSERT(state_ == State::opening, "the catalog was being opened");
  enter(opened ? State::serving : State::failed, opened ? now : now + failure_delay);
}

}  // namespace sd::services
