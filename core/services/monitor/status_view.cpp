#include <algorithm>

#include "core/health/service_verdict.hpp"
#include "core/services/monitor/view_json.hpp"
#include "core/services/monitor/views.hpp"

namespace sd::monitor {

json status_view(const Look& look, std::int64_t age_ms, std::int64_t interval_ms) {
  constexpr std::int64_t slow_poll_ms = 15'000;  // several timeouts in a row
  const auto count = [&](client::Severity severity) {
    return std::ranges::count(look.findings.findings, severity, &client::Finding::severity);
  };
  const bool is_reachable = look.time_ms != 0 && look.trouble.empty();
  const client::ServiceVerdict verdict = client::service_verdict(look.cluster, look.findings);
  return {{"time", look.time_ms},
          {"status", if_known(is_reachable, verdict.word)},
          {"effect", if_known(is_reachable, verdict.effect)},
          {"overdue", age_ms > interval_ms + slow_poll_ms},
          {"interval_ms", interval_ms},
          {"reachable", is_reachable},
          {"has_leader", look.cluster.leader != 0},
          {"errors", count(client::Severity::error)},
          {"warnings", count(client::Severity::warning)}};
}

}  // namespace sd::monitor
