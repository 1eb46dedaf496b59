// Which VDIs a schedule covers.
#pragma once

#include <vector>

#include "core/cluster/state.hpp"

namespace sd::cluster {

std::vector<const Vdi*> scheduled_vdis(const State& state, const SchedulePolicy& policy);

}  // namespace sd::cluster
