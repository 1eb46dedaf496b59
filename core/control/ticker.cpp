#include "core/control/ticker.hpp"

#include <algorithm>

namespace sd::control {

std::optional<cluster::Tick> Ticker::read(Time now) {
  const raft::Raft& raft = *context_.raft;
  if (!wall_offset_ || !raft.is_leader() || context_.state.level < protection_level) return {};
  if (term_ != raft.term()) {
    term_ = raft.term();
    counted_ = now;
    wall_s_ = index_ = 0;
  }
  const Time elapsed_ms = std::min<Time>((now - counted_) / milliseconds(1), cluster::Tick::max_elapsed_ms);
  return cluster::Tick{wall_s(now), static_cast<std::uint32_t>(elapsed_ms)};
}

void Ticker::append(Time now, const cluster::Tick& reading) {
  counted_ = now - (now - counted_) % milliseconds(1);
  wall_s_ = reading.wall_s;
  context_.propose(now, reading);
  index_ = context_.raft->last_index();
}

void Ticker::tick(Time now) {
  const auto reading = read(now);
  if (reading && context_.state.applied >= index_ && cluster::wants_tick(context_.state, *reading))
    append(now, *reading);
}

bool Ticker::is_catching_up() const {
  const raft::Raft& raft = *context_.raft;
  return wall_offset_ && raft.is_leader() && context_.state.level < protection_level &&
         raft.term_at(std::max(context_.state.applied, raft.snapshot_index())) != raft.term();
}

void Ticker::before_command(Time now) {
  const auto reading = read(now);
  if (reading && (reading->wall_s != wall_s_ || reading->elapsed_ms >= 1000)) append(now, *reading);
}

}  // namespace sd::control
