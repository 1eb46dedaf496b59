// Registered holders, from registrations_level on. See docs/locks.md.
//
// An orchestrator decides where a VDI may be used before a client attaches there, and withdraws that later. Ordinary
// holders (holders.hpp) cannot record this: their lock ends with their last connection, hosts that share a name cannot
// be fenced separately, and each fenced name must be remembered.
//
// - A name with a '~' attaches only while it is registered, so it never enters the list of fenced holders.
// - The lock lasts from the first registration until the last one is removed, or an operator breaks it.
// - A client's requests carry the ID of its registration, which its gateway checks. Removing a registration raises
//   DiskLock::index, so the owner makes every gateway check again.
// - A command can reach the log long after its client has timed out and decided otherwise. So each has `seen`, the log
//   index that its proposer had applied, and fails with `stale` if it might undo a later command.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "core/cluster/objection.hpp"
#include "core/cluster/records.hpp"

namespace sd::cluster {

class State;

inline constexpr std::size_t max_holder_name = 128;
inline constexpr std::size_t max_registrations = 128;  // of one VDI

// Two valid holder names with a '~' between them, within the length of one.
bool needs_registration(std::string_view holder);

struct Registration {
  std::string holder;
  std::string group = {};     // holders of one group share the lock; empty: it is exclusive
  std::uint64_t id = 0;       // the log index at which it was made
  std::uint64_t renewed = 0;  // and at which it was last asked for
  static void fields(auto& r, auto& f) {
    f.text(r.holder, max_holder_name);
    f.text(r.group, max_holder_name);
    f(r.id, r.renewed);
  }
};

// Repeating it keeps the ID. Fails with `exists` if the holder is in another group, and with `locked` if anybody
// outside the group has the lock.
struct RegisterHolder {
  DiskId vdi;
  Registration registration;
  std::uint64_t seen = 0;
  static void fields(auto& c, auto& f) { f(c.vdi, c.registration, c.seen); }
};
// Fences the holder. If it is not registered, this still succeeds, and cancels any registration in flight.
struct UnregisterHolder {
  DiskId vdi;
  std::string holder;
  std::uint64_t seen = 0;
  static void fields(auto& c, auto& f) {
    f(c.vdi);
    f.text(c.holder, max_holder_name);
    f(c.seen);
  }
};

Objection objection(const State& state, const RegisterHolder& add);
Objection objection(const State& state, const UnregisterHolder& remove);

}  // namespace sd::cluster
