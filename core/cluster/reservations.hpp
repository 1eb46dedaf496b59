// Nodes that an operator is about to stop or drain: docs/design/safety.md. From operations_level on.
//
// The log only orders the reservations. The proposer then checks its reservation against the earlier ones.
#pragma once

#include <cstdint>
#include <vector>

#include "core/cluster/records.hpp"

namespace sd::cluster {

class State;

struct Reservation {
  // Each includes the ones before it.
  enum class Kind : std::uint8_t {
    drain,        // the node is about to be drained; ends when that begins
    drive,        // the node is about to drop a drive; ends when it has
    stop,         // ends when the node has restarted
    maintenance,  // also moves its VDIs away, and suspends its grace time and its alerts
  };
  Kind kind = Kind::drain;
  std::uint64_t since = 0;     // log index
  std::uint64_t until_ms = 0;  // Clock::uptime_ms
  std::uint64_t ticket = 0;    // of the only Reserve that relies on it; 0: several do

  static void fields(auto& r, auto& f) {
    f.choice(r.kind, Kind::maintenance);
    f(r.since, r.until_ms, r.ticket);
  }
};

// Leaves a node's reservation of a later kind as it is.
struct Reserve {
  std::vector<NodeId> nodes;
  Reservation::Kind kind = Reservation::Kind::stop;
  std::uint32_t span_s = 0;
  std::uint64_t ticket = 0;

  static void fields(auto& c, auto& f) {
    f.list(c.nodes, limits::max_members);
    f.choice(c.kind, Reservation::Kind::maintenance);
    f(c.span_s, c.ticket);
  }
};

struct Unreserve {
  std::vector<NodeId> nodes;
  std::uint64_t ticket = 0;  // not 0: only the reservations that have it

  static void fields(auto& c, auto& f) {
    f.list(c.nodes, limits::max_members);
    f(c.ticket);
  }
};

bool is_reserved(const State& state, NodeId node, Reservation::Kind at_least);
inline bool is_in_maintenance(const State& state, NodeId node) {
  return is_reserved(state, node, Reservation::Kind::maintenance);
}
// Ends the node's reservation, unless it is of a later kind.
void end_reservation(State& state, NodeId node, Reservation::Kind at_most);

}  // namespace sd::cluster
