#include "core/health/service_verdict.hpp"

#include <algorithm>
#include <initializer_list>

#include "core/health/wait_findings.hpp"

namespace sd::client {

namespace service_verdicts {

const Finding* find(const CheckReport& check, std::initializer_list<std::string_view> codes) {
  const auto at =
      std::ranges::find_if(check.findings, [&](const auto& each) { return std::ranges::count(codes, each.code) > 0; });
  return at == check.findings.end() ? nullptr : &*at;
}

std::string vdis(std::uint64_t count) { return std::to_string(count) + (count == 1 ? " VDI" : " VDIs"); }

std::string served_text(std::uint64_t count) {
  if (count == 0) return "There is no VDI yet.";
  return count == 1 ? "The VDI is served." : "All " + vdis(count) + " are served.";
}

std::string tolerance_text(const ServiceSummary& summary) {
  if (!summary.tolerated_failures) return {};
  const unsigned nodes = *summary.tolerated_failures;
  if (nodes == 0) return " One node failure would stop guests.";
  return " " + std::to_string(nodes) + (nodes == 1 ? " node" : " nodes") + " may fail.";
}

}  // namespace service_verdicts

const Finding* next_finding(const CheckReport& check) {
  if (const Finding* cause =
          service_verdicts::find(check, {"NO_MAJORITY", "OTHER_CLUSTER", "NOT_FORMATTED", "SHUT_DOWN", "NODE_AWAITED"}))
    return cause;
  // A node without its drive also causes findings about copies, whose advice is less direct.
  const Finding* drive = service_verdicts::find(check, {"DISK_FAILED", "DISK_REFUSED"});
  const auto at = std::ranges::find_if(check.findings, is_unhealthy);
  if (at == check.findings.end()) return nullptr;
  const bool is_about_copies = at->code == "FEW_COPIES" || at->code == "NO_DRIVE" || at->code == "DISK_LOST";
  return is_about_copies && drive && is_unhealthy(*drive) ? drive : &*at;
}

ServiceVerdict service_verdict(const ClusterReport& cluster, const CheckReport& check) {
  using namespace service_verdicts;
  using enum Severity;
  if (cluster.leader == 0) return {"DOWN", error, "The contacted node reaches no majority, and serves no guest."};
  if (!cluster.formatted) return {"DOWN", error, "The cluster is not formatted."};
  if (cluster.shut_down) return {"DOWN", error, "The cluster is shut down."};
  const ServiceSummary summary = check.summary.value_or(ServiceSummary{});
  if (summary.waiting > 0) return {"BLOCKED", error, "Requests for some data of " + vdis(summary.waiting) + " wait."};
  if (summary.writes_wait > 0) return {"BLOCKED", error, "Writes to " + vdis(summary.writes_wait) + " wait."};
  if (find(check, {"DATA_UNAVAILABLE", "BELOW_MIN_COPIES", "NODE_AWAITED", "NOT_SERVING", "DISK_SILENT"}))
    return {"BLOCKED", error, "Some requests may wait."};
  if (find(check, {"DATA_LOST", "BLOCKS_LOST"})) return {"DAMAGED", error, "Some data is lost."};
  if (find(check, {"DISK_FULL"})) return {"FULL", error, "Writes that need space may fail."};
  const std::string effect = served_text(cluster.vdis) + tolerance_text(summary);
  if (!next_finding(check)) return {"HEALTHY", note, effect};
  return {summary.degraded > 0 ? "DEGRADED" : "WARNING", warning, effect};
}

}  // namespace sd::client
