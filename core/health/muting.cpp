#include "core/health/muting.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "core/cluster/time_text.hpp"

namespace sd::client {

static bool is_one_of(std::string_view code, std::initializer_list<std::string_view> codes) {
  return std::ranges::find(codes, code) != codes.end();
}

bool can_be_muted(std::string_view code) {
  return !is_one_of(
      code, {"STARTING", "NO_MAJORITY", "NOT_FORMATTED", "OTHER_CLUSTER", "SHUT_DOWN", "NOT_SERVING", "NODE_AWAITED",
             "DATA_UNAVAILABLE", "BELOW_MIN_COPIES", "DATA_LOST", "CHANGES_LOST", "BLOCKS_LOST"});
}

// Missing copies are expected only while nothing else can explain them.
static void mark_maintenance(const cluster::State& state, CheckReport& report) {
  std::set<std::string> addresses;
  bool has_other_cause = !state.storage_losses.empty();
  for (const auto& [id, member] : state.members) {
    if (is_in_maintenance(state, id))
      addresses.insert(to_string(member.address));
    else
      has_other_cause = has_other_cause || (member.vnodes > 0 && (!member.takes_writes() || member.lacks_drives));
  }
  if (addresses.empty()) return;
  for (Finding& finding : report.findings)
    finding.in_maintenance =
        is_one_of(finding.code, {"FEW_COPIES", "DEGRADED", "DEGRADED_ELSEWHERE", "RECOVERING"})
            ? !has_other_cause
            : addresses.contains(finding.node) &&
                  is_one_of(finding.code, {"NODE_DOWN", "NODE_GONE", "NODE_SLOW", "NODE_FLAPPING", "STARTING"});
  for (const std::string& address : addresses) report.in_maintenance.push_back(address);
}

void add_mutes(const cluster::State& state, CheckReport& report) {
  mark_maintenance(state, report);
  for (const cluster::Mute& mute : state.mutes) {
    const cluster::Member* member = state.member(mute.which.node);
    if (member || mute.which.node == 0)
      report.mutes.push_back({mute.which.code, member ? to_string(member->address) : "", mute.which.subject,
                              state.clock.seconds_until(mute.until_ms)});
  }
}

void apply_mutes(CheckReport& report) {
  for (Finding& finding : report.findings) {
    if (finding.code == "NODE_SILENT" && std::ranges::count(report.in_maintenance, finding.node) > 0)
      finding.in_maintenance = true;
    const auto mute = std::ranges::find_if(report.mutes, [&](const MuteEntry& each) {
      return each.code == finding.code && (each.node.empty() || each.node == finding.node) &&
             (each.subject.empty() || each.subject == finding.subject.name);
    });
    if (mute == report.mutes.end() || !can_be_muted(finding.code)) continue;
    finding.severity = Severity::note;
    if (std::exchange(finding.is_muted, true)) continue;
    const std::string suffix = " (muted for " + cluster::age_text(mute->left_s) + ")";
    if (finding.text.size() + suffix.size() <= wire::max_string) finding.text += suffix;
  }
}

}  // namespace sd::client
