// Findings that need no attention, because an operator has muted them or has put their node into maintenance.
#pragma once

#include <string_view>

#include "core/api/finding.hpp"
#include "core/cluster/state.hpp"

namespace sd::client {

// False for findings that say that guests are not served, or that data is lost.
bool can_be_muted(std::string_view code);
// Sets CheckReport::mutes and Finding::in_maintenance.
void add_mutes(const cluster::State& state, CheckReport& report);
// Turns the findings that CheckReport::mutes names into notes.
void apply_mutes(CheckReport& report);

}  // namespace sd::client
