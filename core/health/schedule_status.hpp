// How schedules are doing, as of the last Tick.
#pragma once
#include <vector>

#include "core/api/protocol.hpp"
#include "core/cluster/state.hpp"

namespace sd::client {

ScheduleEntry describe_schedule(const cluster::State& state, const cluster::Schedule& schedule);  // without runs
ScheduleRunEntry describe_run(const cluster::State& state, const cluster::Schedule& schedule,
                              const cluster::ScheduleRun& run);
// Empty if the schedule covers all that it should.
std::string uncovered_text(const ScheduleEntry& entry);
void add_schedule_findings(const cluster::State& state, std::vector<Finding>& findings);

}  // namespace sd::client
