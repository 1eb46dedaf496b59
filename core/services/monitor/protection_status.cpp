#include "core/services/monitor/protection_status.hpp"

#include <nlohmann/json.hpp>
#include <utility>

namespace sd::monitor {

namespace {

using nlohmann::ordered_json;

bool has_problem(const client::MirrorEntry& mirror) { return mirror.split || mirror.lagging || !mirror.error.empty(); }
bool has_problem(const client::ScheduleEntry& schedule) { return schedule.missed > 0 || !schedule.error.empty(); }

ordered_json time_ms_or_null(std::uint64_t wall_s) {
  return wall_s == 0 ? ordered_json() : ordered_json(wall_s * 1000);
}

ordered_json status_row(const client::MirrorEntry& mirror) {
  return {{"name", mirror.name},         {"role", mirror.role},
          {"state", mirror.state},       {"vdis", mirror.vdis.size()},
          {"remote", mirror.remote},     {"snapshot_time", time_ms_or_null(mirror.snapshot_s)},
          {"lag_seconds", mirror.lag_s}, {"max_lag_seconds", mirror.max_lag_s},
          {"lagging", mirror.lagging}};
}

ordered_json status_row(const client::ScheduleEntry& schedule) {
  const client::ScheduleSet& settings = schedule.settings;
  return {{"name", settings.name},
          {"vdi", settings.vdi},
          {"group", settings.group},
          {"kind", settings.destination.empty() ? "snapshot" : "backup"},
          {"last_success", time_ms_or_null(schedule.last_success_s)},
          {"next", time_ms_or_null(schedule.next_s)},
          {"kept", schedule.kept},
          {"missed", schedule.missed},
          {"failing", !schedule.error.empty()}};
}

ordered_json problems_first(const auto& entries) {
  constexpr std::size_t max_rows = 100;
  ordered_json rows = ordered_json::array();
  for (const bool problem : {true, false})
    for (const auto& entry : entries)
      if (has_problem(entry) == problem && rows.size() < max_rows) rows.push_back(status_row(entry));
  return {{"total", entries.size()}, {"rows", std::move(rows)}};
}

}  // namespace

ordered_json status_rows(const std::vector<client::MirrorEntry>& mirrors) { return problems_first(mirrors); }
ordered_json status_rows(const std::vector<client::ScheduleEntry>& schedules) { return problems_first(schedules); }

}  // namespace sd::monitor
