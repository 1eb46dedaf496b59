// Puts the leader's clocks into the log (core/cluster/clock.hpp). A cluster in which nothing waits for a time gets
// Ticks only before commands of clients.
#pragma once
#include "core/control/context.hpp"

namespace sd::control {

class Ticker {
 public:
  explicit Ticker(Context& context) : context_(context) {}

  void set_wall_clock(Time now, Time since_1970) { wall_offset_ = since_1970 - now; }
  std::uint64_t wall_s(Time now) const { return wall_offset_ ? (now + *wall_offset_) / seconds(1) : 0; }

  // These do nothing unless this node leads.
  void tick(Time now);
  void before_command(Time now);  // the command then sees a clock that is less than a second old
  // A leader that has restarted does not know whether its log takes Ticks until it has applied it. Commands wait.
  bool is_catching_up() const;

 private:
  std::optional<cluster::Tick> read(Time now);
  void append(Time now, const cluster::Tick& reading);

  Context& context_;
  std::optional<Time> wall_offset_;  // modulo 2^64
  std::uint64_t term_ = 0;
  Time counted_ = 0;          // uptime is in the log up to here
  std::uint64_t wall_s_ = 0;  // of the last Tick of this term
  std::uint64_t index_ = 0;   // likewise
};

}  // namespace sd::control
