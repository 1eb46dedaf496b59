// The cluster's history, for `dog events`. From operations_level on.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "core/base/status.hpp"

namespace sd::cluster {

class State;
struct Command;

// Who has asked for a command, and how that is shown. A command without a text is no event by itself.
struct Origin {
  static constexpr std::size_t max_actor = 128, max_text = 384;
  std::uint64_t wall_s = 0;  // by the proposer's clock; 0: unknown
  std::string actor = {};    // empty: the cluster itself
  std::string text = {};

  static void fields(auto& o, auto& f) {
    f(o.wall_s);
    f.text(o.actor, max_actor);
    f.text(o.text, max_text);
  }
};

struct Event {
  std::uint64_t index = 0;  // in the log; several events may have the same
  Origin origin;
  std::string refusal = {};  // empty: it was done
  bool is_routine = false;   // such as a snapshot

  static void fields(auto& e, auto& f) {
    f(e.index, e.origin);
    f.text(e.refusal, Origin::max_text);
    f(e.is_routine);
  }
};

// The oldest first. Routine events displace others only while they are fewer, so a busy client cannot erase the
// history of a failure.
struct Events {
  static constexpr std::size_t max_count = 1000;
  std::vector<Event> all;

  void add(Event event);
};

// For a request that changes nothing else in the log. Its Origin describes it.
struct RecordEvent {
  std::string refusal = {};

  static void fields(auto& c, auto& f) { f.text(c.refusal, Origin::max_text); }
};

// Adds what the cluster itself has done in the command that is being applied.
void note_event(State& state, std::string text, bool is_routine = false);
// After a command: adds it if an operator has asked for it, and dates its other events.
void note_command(State& state, const Command& command, Status status);

}  // namespace sd::cluster
