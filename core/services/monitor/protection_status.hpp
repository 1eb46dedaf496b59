// Mirrors and schedules, as samples of metrics and as rows of the status page.
#pragma once
#include <nlohmann/json_fwd.hpp>
#include <vector>

#include "core/api/protocol.hpp"
#include "core/services/monitor/exposition.hpp"

namespace sd::monitor {

// One sample of `member` for each entry.
void add_each(Samples& samples, const std::vector<client::MirrorEntry>& mirrors, auto member) {
  for (const auto& mirror : mirrors) samples.add(mirror.*member, {{"mirror", mirror.name}});
}
void add_each(Samples& samples, const std::vector<client::ScheduleEntry>& schedules, auto member) {
  for (const auto& schedule : schedules) samples.add(schedule.*member, {{"schedule", schedule.settings.name}});
}

// {"total": N, "rows": [...]} with at most 100 rows. Entries with a problem come first.
nlohmann::ordered_json status_rows(const std::vector<client::MirrorEntry>& mirrors);
nlohmann::ordered_json status_rows(const std::vector<client::ScheduleEntry>& schedules);

}  // namespace sd::monitor
