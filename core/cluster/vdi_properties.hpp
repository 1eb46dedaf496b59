// The one command that changes the properties of a VDI or snapshot. docs/development.md shows how to add one.
#pragma once
#include <optional>

#include "core/cluster/io_limits.hpp"

namespace sd::cluster {

// Whether each write must be durable before its reply, because the VDI or its pool has that setting.
bool has_durable_writes(const State& state, const Vdi& vdi);

// Sets Vdi::charged. An increase is refused with no_space if it exceeds the quota, unless it is forced.
struct Charge {
  std::uint64_t bytes = 0;
  bool force = false;
  static void fields(auto& c, auto&& f) { f(c.bytes, c.force); }
};

// An absent property stays as it is.
struct VdiProperties {
  std::optional<bool> is_protected = {};
  std::optional<NodeId> pin = {};       // the node that is to own it; 0 removes the pin
  std::optional<IoLimits> limits = {};  // replaces all limits; not of a snapshot
  std::optional<Charge> charge = {};    // not of a snapshot
  // By this the VDI's creator tells a retry from another request for the same name. Clones do not inherit it.
  std::optional<std::uint64_t> token = {};
  std::optional<bool> durable_writes = {};  // not of a snapshot; clones inherit it
  static void fields(auto& p, auto&& f) { f(p.is_protected, p.pin, p.limits, p.charge); }
  static void tagged_fields(auto& p, auto& f) { f.at(5)(p.token, p.durable_writes); }
};

// Sets all of the properties, or none.
struct SetVdi {
  DiskId vdi;
  VdiProperties to;
  static void fields(auto& c, auto& f) { f(c.vdi, c.to); }
};

Objection objection(const State& state, const SetVdi& set);

}  // namespace sd::cluster
