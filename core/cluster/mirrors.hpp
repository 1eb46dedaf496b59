// Mirrors to another cluster.
#pragma once
#include "core/base/one_of.hpp"
#include "core/cluster/clock.hpp"
#include "core/cluster/groups.hpp"

namespace sd::cluster {

struct Mirrors {
  bool empty() const { return true; }
  static void fields(auto&, auto&) {}
};

// Append the commands here, and declare perform(State&, std::uint64_t, const COMMAND&) for each.
template <typename... Earlier>
using WithMirrorCommands = OneOf<Earlier...>;
struct Result;

// Whether a Tick with this clock would do something, and doing it.
inline bool mirrors_due(const State&, const Clock&) { return false; }
inline void run_mirrors(State&, std::uint64_t) {}
// Part of change_objection and of rename_references.
inline Objection mirror_objection(const State&, const Vdi&, Change) { return {}; }
inline void rename_in_mirrors(State&, const std::string&, const std::string&) {}

}  // namespace sd::cluster
