// The lease of one process as its holder knows it, and how fresh that process's cluster state is. Both come with the
// leader's answer to one question. The leader's side: leadership.hpp.
//
// - A lease counts from the sending of the question, by the holder's clock: a slow answer never lengthens it.
// - The answer names the leader's commit index. Once that is applied, the state holds all that was decided before the
//   question was sent (the read index of Ongaro's dissertation, 6.4).
#pragma once
#include <algorithm>
#include <cstdint>

#include "core/base/time.hpp"

namespace sd::control {

class Lease {
 public:
  explicit Lease(Time length) : length_(length) {}

  bool holds(Time now) const { return now < until_; }
  Time until() const { return until_; }
  void extend_from(Time from) { until_ = std::max(until_, from + length_); }
  void give_up() { until_ = 0; }
  // A grant has come, with the leader's commit index. If the lease had run out, the node may have been removed and
  // readmitted meanwhile, and must apply the log that far before it serves the requests that it has kept.
  void on_grant(Time now, std::uint64_t committed) {
    if (until_ != 0 && !holds(now)) resumes_at_ = committed;
  }
  bool caught_up(std::uint64_t applied) const { return applied >= resumes_at_; }

  // Grants that take longer than this leave gaps in which the node cannot serve.
  static Time longest_round_trip(Time length) { return length - length / 6; }
  // If that goes on, the node stops asking for a while. The leader then removes it, and others serve its VDIs.
  void on_round_trip(Time now, Time sent) {
    if (now - sent < longest_round_trip(length_)) return forget_round_trips();
    late_since_ = std::min(late_since_, now);
    if (now - late_since_ >= 2 * length_) silent_until_ = now + 3 * length_;
  }
  void forget_round_trips() {
    late_since_ = never;
    silent_until_ = 0;
  }
  bool may_ask(Time now) const { return now >= silent_until_; }

  bool renewal_due(Time now) const { return now - asked_ >= length_ / 6; }
  // A question was sent a moment ago: its answer will wake those who wait for a fresh state.
  bool answer_due(Time now) const { return current_as_of_ < asked_ && now - asked_ < milliseconds(10); }
  void on_asked(Time now) { asked_ = now; }

  // The state holds all that was decided before `since`.
  bool is_current(Time since) const { return current_as_of_ >= since; }
  // For how long the state has lacked entries that the leader has committed.
  Time lag(Time now) const { return awaited_.sent > current_as_of_ ? now - awaited_.sent : 0; }
  void on_answer(Time sent, std::uint64_t committed, std::uint64_t applied) {
    // An index that is waited for is not replaced: under a steady stream of commands none would ever be reached.
    if (awaited_.sent > current_as_of_ && committed > applied) return;
    awaited_ = {sent, committed};
    on_applied(applied);
  }
  void on_applied(std::uint64_t applied) {
    if (applied >= awaited_.committed) current_as_of_ = std::max(current_as_of_, awaited_.sent);
  }

 private:
  Time length_;
  Time until_ = 0, asked_ = 0, current_as_of_ = 0;
  Time late_since_ = never, silent_until_ = 0;
  std::uint64_t resumes_at_ = 0;
  struct {
    Time sent = 0;
    std::uint64_t committed = 0;
  } awaited_;
};

}  // namespace sd::control
