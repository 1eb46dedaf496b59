// Findings of the cluster check that an operator has muted for a time. From operations_level on.
#pragma once

#include <cstdint>
#include <string>

#include "core/cluster/records.hpp"

namespace sd::cluster {

struct MutedFindings {
  static constexpr std::size_t max_text = 256;
  std::string code;
  NodeId node = 0;           // 0: any
  std::string subject = {};  // the name of a pool, mirror or schedule; empty: any

  friend bool operator==(const MutedFindings&, const MutedFindings&) = default;
  static void fields(auto& m, auto& f) {
    f.text(m.code, max_text);
    f(m.node);
    f.text(m.subject, max_text);
  }
};

struct Mute {
  static constexpr std::size_t max_count = 64;
  MutedFindings which;
  std::uint64_t until_ms = 0;  // Clock::uptime_ms

  static void fields(auto& m, auto& f) { f(m.which, m.until_ms); }
};

struct SetMute {
  MutedFindings which;
  std::uint32_t span_s = 0;  // 0 ends it

  static void fields(auto& c, auto& f) { f(c.which, c.span_s); }
};

}  // namespace sd::cluster
