#include <algorithm>

#include "core/services/monitor/view_json.hpp"
#include "core/services/monitor/views.hpp"

namespace sd::monitor {

json status_view(const Look& look, std::int64_t age_ms, std::int64_t interval_ms) {
  constexpr std::int64_t slow_poll_ms = 15'000;  // several timeouts in a row
  const auto count = [&](client::Severity severity) {
    return std::ranges::count(look.findings.findings, severity, &client::Finding::severity);
  };
  return {{"time", look.time_ms},
          {"overdue", age_ms > interval_ms + slow_poll_ms},
          {"interval_ms", interval_ms},
          {"reachable", look.time_ms != 0 && look.trouble.empty()},
          {"has_leader", look.cluster.leader != 0},
          {"errors", count(client::Severity::error)},
          {"warnings", count(client::Severity::warning)}};
}

}  // namespace sd::monitor
