#include "core/ownership/handover.hpp"

#include <algorithm>
#include "core/base/sim_bug.hpp"

namespace sd {

namespace {
constexpr Time handover_prepare_limit = seconds(10), handover_longest_pause = seconds(8);
constexpr Time handover_propose_interval = milliseconds(250);
}  // namespace

Handover::Handover(Time now, const cluster::HandOver& command, std::uint64_t number, Time pause_limit)
    : command_(command),
      number_(number),
      pause_limit_(pause_limit),
      began_(now),
      deadline_(now + handover_prepare_limit) {}

Handover::Action Handover::start_flush() {
  flush_ = Flush::in_flight;
  return Action::flush;
}

Handover::Action Handover::advance(Time now, Progress progress) {
  if (stage_ != Stage::released && (now >= deadline_ || flush_ == Flush::failed)) return Action::abort;
  switch (stage_) {
    case Stage::preparing:
      if (flush_ == Flush::not_sent) return start_flush();
      if (flush_ != Flush::done || progress.checking) return Action::none;
      stage_ = Stage::draining;
      // Where a flush or check is this slow, a shorter pause would only end in an abort.
      pause_limit_ = std::max(pause_limit_, std::min(3 * (now - began_), handover_longest_pause));
      deadline_ = SD_BUG(drain_for_ever) ? never : now + pause_limit_;
      [[fallthrough]];
    case Stage::draining:
      if (SD_BUG(hand_over_undrained)) break;
      if (!progress.drained) return Action::none;
      stage_ = Stage::flushing;
      return start_flush();
    case Stage::flushing:
      if (flush_ != Flush::done || !progress.drained || !progress.at_rest) return Action::none;
      break;
    case Stage::released:
      if (now < deadline_) return Action::none;
      break;
  }
  stage_ = Stage::released;
  deadline_ = now + handover_propose_interval;
  return Action::propose;
}

void Handover::on_flushed(std::uint64_t number, bool ok) {
  if (number == number_) flush_ = ok ? Flush::done : Flush::failed;
}

bool Handover::holds_requests() const { return stage_ != Stage::preparing; }

}  // namespace sd
