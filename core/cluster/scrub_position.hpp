// How far each node's scrub is, so that a restart does not begin the pass again. From scrub_level on.
#pragma once
#include <cstdint>

#include "core/base/ids.hpp"

namespace sd::cluster {

inline constexpr std::uint32_t default_scrub_period_s = 7 * 24 * 3600;

struct ScrubPosition {
  std::uint64_t next = 0;     // the Oid at which the pass goes on; 0: no pass has got anywhere
  std::uint64_t passed = 0;   // objects before it
  std::uint64_t began_s = 0;  // the pass, since 1970; 0: unknown
  friend bool operator==(const ScrubPosition&, const ScrubPosition&) = default;
  static void fields(auto& p, auto& f) { f(p.next, p.passed, p.began_s); }
};

struct MarkScrub {
  NodeId id = 0;
  ScrubPosition position;
  static void fields(auto& c, auto& f) { f(c.id, c.position); }
};

// In this time each node reads all its objects. 0 restores the default.
struct SetScrubPeriod {
  std::uint32_t seconds = 0;
  static void fields(auto& c, auto& f) { f(c.seconds); }
};

}  // namespace sd::cluster
