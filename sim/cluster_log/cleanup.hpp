// The end of a run: an operator deletes all that listings show. No entry may be left that nobody can delete.
#pragma once
#include "sim/cluster_log/log.hpp"

namespace sd::sim::cluster_log {

// Returns what is left, or an empty string.
std::string delete_everything(Log& log);

}  // namespace sd::sim::cluster_log
